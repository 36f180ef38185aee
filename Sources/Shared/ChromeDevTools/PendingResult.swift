package import NIOCore
import Synchronization

/// A result that one task waits for. Completion, timeout and cancellation race, and the first wins.
package final class PendingResult<Value: Sendable>: Sendable {
  package typealias Outcome = Result<Value, CDPError>

  private struct State {
    var continuation: CheckedContinuation<Outcome, Never>?
    var outcome: Outcome?
  }

  private let state = Mutex(State())

  package init() {}

  /// Sets the result. Returns false if it was already set.
  @discardableResult
  package func finish(_ outcome: Outcome) -> Bool {
    let (isFirst, continuation) = state.withLock { state in
      guard state.outcome == nil else {
        return (false, CheckedContinuation<Outcome, Never>?.none)
      }
      state.outcome = outcome
      defer { state.continuation = nil }
      return (true, state.continuation)
    }
    // Resume outside the lock, because this runs code of the caller's executor.
    continuation?.resume(returning: outcome)
    return isFirst
  }

  /// Waits for the result. Only one task may call this.
  ///
  /// - Parameter operation: Describes the wait in errors.
  package func value(
    until deadline: NIODeadline?, on eventLoop: any EventLoop,
    _ operation: @escaping @Sendable () -> String
  ) async throws(CDPError) -> Value {
    let timer = deadline.map { deadline in
      eventLoop.scheduleTask(deadline: deadline) {
        _ = self.finish(.failure(CDPError(.timedOut, "\(operation()): timed out")))
      }
    }
    defer { timer?.cancel() }
    return try await withTaskCancellationHandler {
      await withCheckedContinuation { continuation in
        let outcome = state.withLock { state in
          if state.outcome == nil { state.continuation = continuation }
          return state.outcome
        }
        if let outcome { continuation.resume(returning: outcome) }
      }
    } onCancel: {
      finish(.failure(CDPError(.cancelled, "\(operation()): cancelled")))
    }.get()
  }
}
