import Glibc
import Logging
import ServiceLifecycle

/// Exits the process at once if the wrapped service stops unexpectedly.
///
/// Nothing is released, because the application may still be running. The kubelet restarts the
/// sidecar, which resumes the lock or permit.
struct CriticalService: Service {
  let service: any Service
  let name: String
  let logger: Logger
  var exit: @Sendable (Int32) -> Void = { _exit($0) }

  private struct UnexpectedStop: Error {}

  func run() async throws {
    do {
      try await service.run()
      if !Task.isShuttingDownGracefully, !Task.isCancelled { throw UnexpectedStop() }
    } catch {
      if !Task.isShuttingDownGracefully, !Task.isCancelled {
        logger.critical("service stopped", metadata: ["service": "\(name)", "reason": "\(error)"])
        exit(1)
      }
      throw error
    }
  }
}
