import NIOCore
import Synchronization

/// Follows a page by its events, and wakes those who wait for it to get somewhere.
final class PageMonitor: Sendable {
  private struct Waiter: Sendable {
    /// Whether it has waited for this.
    let offer: @Sendable (PageActivity) -> Bool
    let fail: @Sendable (CDPError) -> Void
  }

  private struct State {
    var activity: PageActivity
    var waiters: [UInt64: Waiter] = [:]
    var lastNumber: UInt64 = 0
  }

  private let state: Mutex<State>

  init(frame: String) { state = Mutex(State(activity: PageActivity(frame: frame))) }

  var activity: PageActivity { state.withLock { $0.activity } }

  func receive(_ event: CDPEvent) { update { $0.receive(event) } }

  func end(_ error: CDPError) { update { $0.finish(error) } }

  private func update(_ change: (inout PageActivity) -> Void) {
    state.withLock { state in
      change(&state.activity)
      for (number, waiter) in state.waiters {
        if let end = state.activity.end {
          waiter.fail(end)
        } else if !waiter.offer(state.activity) {
          continue
        }
        state.waiters[number] = nil
      }
    }
  }

  /// Waits until `match` makes something of what the page does.
  ///
  /// - Parameters:
  ///   - what: names what is waited for, in errors.
  ///   - match: runs under a lock: it has to be short.
  func first<Value: Sendable>(
    until deadline: NIODeadline, on eventLoop: any EventLoop, _ what: String,
    where match: @escaping @Sendable (PageActivity) -> Value?
  ) async throws(CDPError) -> Value {
    let pending = Pending<Value>()
    let number = state.withLock { state -> UInt64 in
      state.lastNumber += 1
      if let end = state.activity.end {
        pending.finish(.failure(end))
      } else if let value = match(state.activity) {
        pending.finish(.success(value))
      } else {
        state.waiters[state.lastNumber] = Waiter(
          offer: { activity in
            guard let value = match(activity) else { return false }
            pending.finish(.success(value))
            return true
          }, fail: { pending.finish(.failure($0)) })
      }
      return state.lastNumber
    }
    defer { state.withLock { state in _ = state.waiters.removeValue(forKey: number) } }
    return try await pending.value(until: deadline, on: eventLoop) { what }
  }
}
