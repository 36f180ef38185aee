import Core
import NIOCore
import NIOPosix

/// The clocks of `SystemTime`. A task that runs on an event loop sleeps on a timer of that loop.
///
/// A timer of the Swift runtime wakes two threads, even after it was cancelled. For a process that is
/// idle between requests, that is a large part of its CPU time.
package struct EventLoopTime: TimeSource {
  private let system = SystemTime()

  package init() {}

  package var now: Duration { system.now }
  package var unixMilliseconds: Int { system.unixMilliseconds }

  package func sleep(until instant: Duration) async throws {
    guard let eventLoop = MultiThreadedEventLoopGroup.currentEventLoop else {
      return try await system.sleep(until: instant)
    }
    try Task.checkCancellation()
    let timer = eventLoop.scheduleTask(in: TimeAmount(max(instant - now, .zero))) {}
    try await withTaskCancellationHandler {
      guard (try? await timer.futureResult.get()) != nil else { throw CancellationError() }
    } onCancel: {
      timer.cancel()
    }
  }
}
