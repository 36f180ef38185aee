import Core
import Redis
import ServiceLifecycle

extension BackgroundReleaser {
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
