import Core
import Redis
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

  /// Queues a Redis command that is retried after transient errors.
  func submit(
    time: any TimeSource,
    retrying attempt: @escaping @Sendable (_ timeout: Duration) async throws(RedisError) -> Void
  ) {
    submit {
      let deadline = time.now + Self.timeout
      while time.now < deadline {
        do throws(RedisError) {
          return try await attempt(deadline - time.now)
        } catch {
          // An unavailable server must not delay shutdown. Its keys expire, or the next holder
          // replaces them.
          let isShuttingDown = Task.isShuttingDownGracefully && error.kind == .notConnected
          guard error.isTransient, !isShuttingDown,
            (try? await time.sleep(for: .milliseconds(200))) != nil
          else { return }
        }
      }
    }
  }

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

extension RedisError {
  /// Whether a retry is useful. A restarting server may come back with the lock, whereas a server
  /// that timed out has already received the command.
  fileprivate var isTransient: Bool {
    switch kind {
    case .notConnected, .connectionClosed, .tooManyPending: true
    case .server(let code): ["LOADING", "BUSY", "TRYAGAIN", "MASTERDOWN"].contains(code)
    case .timedOut, .cancelled, .protocolViolation, .configuration: false
    }
  }
}
