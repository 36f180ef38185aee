import Coordination
import Core
import Kubernetes
import Logging
import ServiceLifecycle
import Synchronization

/// Periodically reads the API server's version, to tell whether `--fence auto` can fall back to
/// `restart-all`.
final class FenceDetector: Service {
  /// The first Kubernetes version that accepts `RestartAllContainers`.
  static let restartAllVersion = KubernetesVersion(major: 1, minor: 36)
  private static let interval = Duration.seconds(3600)
  private static let retryInterval = Duration.seconds(10)

  private let version: @Sendable () async throws -> KubernetesVersion
  private let time: any TimeSource
  private let logger: Logger
  /// `nil` until the version has been read.
  private let isSupported = Mutex<Bool?>(nil)

  init(
    time: any TimeSource, logger: Logger,
    version: @escaping @Sendable () async throws -> KubernetesVersion
  ) {
    self.version = version
    self.time = time
    self.logger = logger
  }

  /// `false` while the version is unknown.
  var supportsRestartAll: Bool { isSupported.withLock { $0 } ?? false }

  /// Reads the API server's version and returns whether that succeeded.
  @discardableResult
  func refresh() async -> Bool {
    do {
      let version = try await version()
      let current = version >= Self.restartAllVersion
      if isSupported.withLock({ exchange(&$0, with: current) }) != current {
        logger.notice(
          current
            ? "Pods that cannot use the supervisor fall back to fence restart-all"
            : "Pods that cannot use the supervisor are refused",
          metadata: ["version": "\(version)"])
      }
      return true
    } catch {
      logger.warning("could not read the API server's version", metadata: ["reason": "\(error)"])
      return false
    }
  }

  func run() async throws {
    try? await cancelWhenGracefulShutdown {
      var hasVersion = self.isSupported.withLock { $0 } != nil
      while true {
        try await self.time.sleep(for: hasVersion ? Self.interval : Self.retryInterval)
        hasVersion = await self.refresh()
      }
    }
  }
}
