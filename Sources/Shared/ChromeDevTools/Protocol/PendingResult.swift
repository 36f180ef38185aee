import NIOCore
import Synchronization

/// A value that one task waits for. What it waits for, the deadline and its cancellation race on
/// different threads; the first wins, and the others do nothing.
final class PendingResult<Value: Sendable>: Sendable {
  typealias Outcome = Result<Value, CDPError>

  private struct State {
    var continuation: CheckedContinuation<Outcome, Never>?
    var outcome: Outcome?
  }

  private let state = Mutex(State())

  /// - Returns: whether it was the first.
  @discardableResult
  func finish(_ outcome: Outcome) -> Bool {
    let (isFirst, continuation) = state.withLock { state in
      guard state.outcome == nil else {
        return (false, CheckedContinuation<Outcome, Never>?.none)
      }
      state.outcome = outcome
      defer { state.continuation = nil }
      return (true, state.continuation)
    }
    // Resumed outside of the lock: it runs code of the caller's executor.
    continuation?.resume(returning: outcome)
    return isFirst
  }

  /// Waits for it; the caller is the only one to do so.
  ///
  /// - Parameter what: names what is waited for, in errors.
  func value(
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
