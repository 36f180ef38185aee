import Logging
import ObjectStore
import ServiceKit
import Synchronization

/// Whether the store can be used.
///
/// Everybody may ask that, and hears what kind of fault it is. The log has the reason, once: while
/// the store is away no request comes that would tell it.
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
      logIfChanged(nil, "the store can be used again")
      return .healthy
    } catch {
      // It still gives values, and deletes them, which is how clients make room.
      let isFull = error.kind == .full
      if error.kind != .cancelled {
        logIfChanged(
          error.message, isFull ? "the store takes no values" : "the store cannot be used")
      }
      return isFull ? .healthy : .unhealthy("\(error.kind)")
    }
  }

  /// - Parameter new: nil: all is well.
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
