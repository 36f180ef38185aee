import ServiceLifecycle

/// Releases locks, semaphore permits and etcd leases in the background, so that a caller that
/// failed or was cancelled does not have to wait.
///
/// This is best effort. Everything that it releases has a TTL and expires if the release fails.
struct BackgroundReleaser: Sendable {
  typealias Job = @Sendable () async -> Void

  /// The time limit for one release, including retries.
  static let timeout = Duration.seconds(5)

  private let concurrency: Int
  private let jobs: AsyncStream<Job>
  private let continuation: AsyncStream<Job>.Continuation

  /// - Parameter concurrency: The maximum number of jobs that run at once.
  init(concurrency: Int) {
    self.concurrency = concurrency
    (jobs, continuation) = AsyncStream.makeStream(bufferingPolicy: .bufferingNewest(10_000))
  }

  /// Queues a job without waiting. If the queue is full, the oldest job is dropped.
  func submit(_ job: @escaping Job) { continuation.yield(job) }

  /// Runs the jobs and the clients that they use, until cancellation or graceful shutdown.
  ///
  /// On graceful shutdown the queued jobs finish before the clients are cancelled.
  func run(clients: [Job]) async {
    await withDiscardingTaskGroup { group in
      for client in clients { group.addTask { await client() } }
      await withGracefulShutdownHandler {
        await runJobs()
      } onGracefulShutdown: { [continuation] in
        continuation.finish()
      }
      group.cancelAll()
    }
  }

  private func runJobs() async {
    await withTaskGroup(of: Void.self) { group in
      var running = 0
      for await job in jobs {
        if running >= concurrency {
          await group.next()
          running -= 1
        }
        group.addTask { await job() }
        running += 1
      }
    }
  }
}
