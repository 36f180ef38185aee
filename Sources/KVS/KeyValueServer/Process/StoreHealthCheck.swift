import Core
import Logging
import ObjectStore
import ServiceKit
import Synchronization

/// The readiness check of the store: the storage backend (S3, files or memory).
///
/// The readiness endpoint is unauthenticated, so it reports only the kind of error. The full
/// message is logged once per change, because an unready Pod gets no requests that would log it.
final class StoreHealthCheck: Sendable {
  private let logger: Logger
  private let check: @Sendable () async throws(ObjectStoreError) -> Void
  private let lastFailure = Mutex<String?>(nil)

  init(logger: Logger, check: @escaping @Sendable () async throws(ObjectStoreError) -> Void) {
    self.logger = logger
    self.check = check
  }

  func health() async -> Health {
    do throws(ObjectStoreError) {
      try await check()
      logIfChanged(nil, "the store is available again")
      return .healthy
    } catch {
      // Clients can still read a full or frozen disk, and free space by deleting.
      let isReadable = error.kind == .full || error.cause is DeadlineExceededError
      if error.kind != .cancelled {
        logIfChanged(
          error.message, error.kind == .full ? "the store is full" : "the store is unavailable")
      }
      return isReadable ? .healthy : .unhealthy("\(error.kind)")
    }
  }

  /// Logs a change of state. A nil `failure` means that the store is healthy.
  private func logIfChanged(_ failure: String?, _ message: Logger.Message) {
    let previous = lastFailure.withLock { lastFailure in
      defer { lastFailure = failure }
      return lastFailure
    }
    if failure == previous { return }
    if let failure {
      logger.error(message, metadata: ["reason": "\(failure)"])
    } else {
      logger.notice(message)
    }
  }
}
