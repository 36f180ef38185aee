import Synchronization

/// What holders write to: it refuses a fencing token smaller than the greatest that it has seen, as
/// everything behind a lock should. It also keeps the history.
package final class GuardedRegister: Sendable {
  private struct State {
    var greatest: UInt64 = 0
    var refused = 0
    var history = LockHistory()
  }

  private let state = Mutex(State())

  package init() {}

  package var history: LockHistory { state.withLock { $0.history } }
  /// How many writes came too late.
  package var refused: Int { state.withLock { $0.refused } }

  package func write(_ token: UInt64, by holder: String) {
    state.withLock { state in
      guard token >= state.greatest else { return state.refused += 1 }
      state.greatest = token
      state.history.writes.append(LockHistory.Write(holder, token: token))
    }
  }

  package func note(_ change: (inout LockHistory) -> Void) {
    state.withLock { change(&$0.history) }
  }
}
