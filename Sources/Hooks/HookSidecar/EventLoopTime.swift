import Core
import NIOCore

/// The clocks of `SystemTime`, with timers on an event loop.
///
/// A timer of the Swift runtime wakes two threads, even after it was cancelled. For a process that is
/// idle between requests, that is a large part of its CPU time.
struct EventLoopTime: TimeSource {
  private let system = SystemTime()
  private let eventLoop: any EventLoop

  /// - Parameter eventLoop: Must run for as long as any task sleeps.
  init(_ eventLoop: any EventLoop) { self.eventLoop = eventLoop }

  var now: Duration { system.now }
  var unixMilliseconds: Int { system.unixMilliseconds }

  func sleep(until instant: Duration) async throws {
    try Task.checkCancellation()
    let timer = eventLoop.scheduleTask(in: TimeAmount(max(instant - now, .zero))) {}
    try await withTaskCancellationHandler {
      guard (try? await timer.futureResult.get()) != nil else { throw CancellationError() }
    } onCancel: {
      timer.cancel()
    }
  }
}
