import Synchronization

/// Counts the streams that go on without their clients: each costs tokens that perhaps nobody reads.
final class UnattendedStreams: Sendable {
  struct Limits: Sendable {
    var total = 1024
    var perUser = 64
  }

  private struct Counts {
    var total = 0
    var users: [String: Int] = [:]
  }

  private let limits: Limits
  private let counts = Mutex(Counts())

  init(_ limits: Limits) { self.limits = limits }

  /// - Returns: whether there is room for one more of this user; then `end(_:)` has to follow.
  func acquire(_ user: String) -> Bool {
    counts.withLock { counts in
      let count = counts.users[user, default: 0]
      guard counts.total < limits.total, count < limits.perUser else { return false }
      counts.total += 1
      counts.users[user] = count + 1
      return true
    }
  }

  func release(_ user: String) {
    counts.withLock { counts in
      counts.total -= 1
      let count = counts.users[user, default: 1] - 1
      counts.users[user] = count > 0 ? count : nil
    }
  }

  var total: Int { counts.withLock { $0.total } }
}
