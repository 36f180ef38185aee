import Synchronization

/// A simulated resource that rejects writes with an outdated fencing token, and records the
/// history.
package final class FencedRegister: Sendable {
  private struct State {
    var greatest: UInt64 = 0
    var refused = 0
    var history = LockHistory()
  }

  private let state = Mutex(State())

  package init() {}

  package var history: LockHistory { state.withLock { $0.history } }
  /// The number of rejected writes.
  package var refused: Int { state.withLock { $0.refused } }

  package func write(_ token: UInt64, by holder: String) {
    state.withLock { state in
      guard token >= state.greatest else { return state.refused += 1 }
      state.greatest = token
      state.history.writes.append(LockHistory.Write(holder, token: token))
    }
  }

  package func record(_ change: (inout LockHistory) -> Void) {
    state.withLock { change(&$0.history) }
  }
}
