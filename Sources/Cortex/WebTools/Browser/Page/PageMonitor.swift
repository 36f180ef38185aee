import ChromeDevTools
import NIOCore
import Synchronization

/// Updates a ``PageActivity`` from events, and resumes the tasks that wait for a condition on it.
final class PageMonitor: Sendable {
  /// Ends a wait and returns true if its condition holds or the page has ended.
  private typealias Waiter = @Sendable (PageActivity) -> Bool

  private struct State {
    var activity: PageActivity
    var waiters: [UInt64: Waiter] = [:]
    var lastID: UInt64 = 0
  }

  private let state: Mutex<State>

  init(frame: String) { state = Mutex(State(activity: PageActivity(frame: frame))) }

  var activity: PageActivity { state.withLock { $0.activity } }

  func receive(_ event: CDPEvent) { update { $0.receive(event) } }

  func end(_ error: CDPError) { update { $0.finish(error) } }

  private func update(_ change: (inout PageActivity) -> Void) {
    state.withLock { state in
      change(&state.activity)
      for (id, tryFinish) in state.waiters where tryFinish(state.activity) {
        state.waiters[id] = nil
      }
    }
  }

  /// Waits until `match` returns a value. Throws if the page ends first.
  ///
  /// - Parameters:
  ///   - operation: Describes the wait in errors.
  ///   - match: Runs under a lock, so it must be fast.
  func first<Value: Sendable>(
    until deadline: NIODeadline, on eventLoop: any EventLoop, _ operation: String,
    where match: @escaping @Sendable (PageActivity) -> Value?
  ) async throws(CDPError) -> Value {
    let pending = PendingResult<Value>()
    let tryFinish: Waiter = { activity in
      if let end = activity.end {
        pending.finish(.failure(end))
        return true
      }
      guard let value = match(activity) else { return false }
      pending.finish(.success(value))
      return true
    }
    let id = state.withLock { state -> UInt64 in
      state.lastID += 1
      if !tryFinish(state.activity) { state.waiters[state.lastID] = tryFinish }
      return state.lastID
    }
    defer { state.withLock { state in _ = state.waiters.removeValue(forKey: id) } }
    return try await pending.value(until: deadline, on: eventLoop) { operation }
  }
}
