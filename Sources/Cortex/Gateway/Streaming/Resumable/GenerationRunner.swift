import Core
import NIOCore

/// The tasks of generations, which may outlive the connections of their clients.
final class GenerationRunner: Sendable {
  private struct Job: Sendable {
    let eventLoop: any EventLoop
    let body: @Sendable () async -> Void
  }

  private let executors: EventLoopTaskExecutors
  private let jobs: AsyncStream<Job>
  private let continuation: AsyncStream<Job>.Continuation

  init(_ group: any EventLoopGroup) {
    executors = EventLoopTaskExecutors(group)
    // Each is a request that the server has let in.
    (jobs, continuation) = AsyncStream.makeStream()
  }

  /// Runs what is begun. Returns when all have ended, after `finish()`, or after the cancellation
  /// of this task and so of them.
  func run() async {
    await withDiscardingTaskGroup { group in
      for await job in jobs {
        group.addTask(executorPreference: executors[job.eventLoop]) { await job.body() }
      }
    }
  }

  /// Nothing new begins.
  func finish() { continuation.finish() }

  /// - Returns: false if the process is about to end.
  func start(on eventLoop: any EventLoop, _ body: @escaping @Sendable () async -> Void) -> Bool {
    if case .enqueued = continuation.yield(Job(eventLoop: eventLoop, body: body)) {
      true
    } else {
      false
    }
  }
}
