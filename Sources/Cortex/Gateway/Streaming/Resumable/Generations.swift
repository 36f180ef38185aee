import Core
import NIOCore

/// The tasks of generations, which may outlive the connections of their clients.
final class Generations: Sendable {
  private struct Birth: Sendable {
    let eventLoop: any EventLoop
    let body: @Sendable () async -> Void
  }

  private let executors: EventLoopTaskExecutors
  private let births: AsyncStream<Birth>
  private let birth: AsyncStream<Birth>.Continuation

  init(_ group: any EventLoopGroup) {
    executors = EventLoopTaskExecutors(group)
    // Each is a request that the server has let in.
    (births, birth) = AsyncStream.makeStream()
  }

  /// Runs what is begun. Returns when all have ended, after ``finish()``, or after the cancellation
  /// of this task and so of them.
  func run() async {
    await withDiscardingTaskGroup { group in
      for await birth in births {
        group.addTask(executorPreference: executors[birth.eventLoop]) { await birth.body() }
      }
    }
  }

  /// Nothing new begins.
  func finish() { birth.finish() }

  /// - Returns: false if the process is about to end.
  func begin(on eventLoop: any EventLoop, _ body: @escaping @Sendable () async -> Void) -> Bool {
    if case .enqueued = birth.yield(Birth(eventLoop: eventLoop, body: body)) { true } else { false }
  }
}
