import Core
package import NIOCore

/// Runs the task of each `Generation`, which can outlive its client's connection.
package final class GenerationRunner: Sendable {
  private struct Job: Sendable {
    let eventLoop: any EventLoop
    let body: @Sendable () async -> Void
  }

  private let executors: EventLoopTaskExecutors
  private let jobs: AsyncStream<Job>
  private let continuation: AsyncStream<Job>.Continuation

  /// Creates a runner for the server's event loops. A job runs on that of its client's connection.
  package init(_ group: any EventLoopGroup) {
    executors = EventLoopTaskExecutors(group)
    // Unbounded, because the server already limits the requests that add jobs.
    (jobs, continuation) = AsyncStream.makeStream()
  }

  /// Runs jobs until all have ended after `finish()`. Cancelling this task cancels them.
  package func run() async {
    await withDiscardingTaskGroup { group in
      for await job in jobs {
        group.addTask(executorPreference: executors[job.eventLoop]) { await job.body() }
      }
    }
  }

  /// Stops accepting jobs.
  package func finish() { continuation.finish() }

  /// Starts a job on an event loop. Returns `false` if the process is shutting down.
  func start(on eventLoop: any EventLoop, _ body: @escaping @Sendable () async -> Void) -> Bool {
    if case .enqueued = continuation.yield(Job(eventLoop: eventLoop, body: body)) {
      true
    } else {
      false
    }
  }
}
