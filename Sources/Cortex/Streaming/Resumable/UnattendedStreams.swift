import Synchronization

/// Limits the streams that continue after their client disconnects. Their tokens may be wasted.
package final class UnattendedStreams: Sendable {
  /// The numbers of streams for the process and for each user.
  package struct Limits: Sendable {
    package var total: Int
    package var perUser: Int

    package init(total: Int = 1024, perUser: Int = 64) {
      self.total = total
      self.perUser = perUser
    }
  }

  private struct Counts {
    var total = 0
    var users: [String: Int] = [:]
  }

  private let limits: Limits
  private let counts = Mutex(Counts())

  package init(_ limits: Limits) { self.limits = limits }

  /// Takes a slot if the limits allow it. Balance a successful call with `release(_:)`.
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

  package var total: Int { counts.withLock { $0.total } }
}
