import Synchronization

/// Counts the streams that go on without their clients: each costs tokens that perhaps nobody reads.
final class UnattendedStreams: Sendable {
  struct Limits: Sendable {
    var total = 1024
    var ofOneUser = 64
  }

  private struct Counts {
    var total = 0
    var users: [String: Int] = [:]
  }

  private let limits: Limits
  private let counts = Mutex(Counts())

  init(_ limits: Limits) { self.limits = limits }

  /// - Returns: whether there is room for one more of this user; then ``end(_:)`` has to follow.
  func begin(_ user: String) -> Bool {
    counts.withLock { counts in
      let ofUser = counts.users[user, default: 0]
      guard counts.total < limits.total, ofUser < limits.ofOneUser else { return false }
      counts.total += 1
      counts.users[user] = ofUser + 1
      return true
    }
  }

  func end(_ user: String) {
    counts.withLock { counts in
      counts.total -= 1
      let ofUser = counts.users[user, default: 1] - 1
      counts.users[user] = ofUser > 0 ? ofUser : nil
    }
  }

  var total: Int { counts.withLock { $0.total } }
}
