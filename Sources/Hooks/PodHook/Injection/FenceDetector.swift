import Coordination
import Kubernetes
import Logging
import ServiceLifecycle
import Synchronization

/// Implements `--fence auto`: periodically reads the API server's version and picks the strongest
/// supported fence, that is, the way to stop a Pod that has lost its lock.
final class FenceDetector: Service {
  /// The first Kubernetes version that accepts `RestartAllContainers`.
  static let restartAllVersion = KubernetesVersion(major: 1, minor: 36)
  private static let interval = Duration.seconds(3600)
  private static let retryInterval = Duration.seconds(10)

  private let version: @Sendable () async throws -> KubernetesVersion
  private let time: any MonotonicTime
  private let logger: Logger
  /// `nil` until the version has been read.
  private let detected = Mutex<Fence?>(nil)

  init(
    time: any MonotonicTime, logger: Logger,
    version: @escaping @Sendable () async throws -> KubernetesVersion
  ) {
    self.version = version
    self.time = time
    self.logger = logger
  }

  /// The detected fence. Defaults to the strongest one while the version is unknown.
  var current: Fence { detected.withLock { $0 } ?? .restartAll }

  /// Reads the API server's version and returns whether that succeeded.
  @discardableResult
  func refresh() async -> Bool {
    do {
      let version = try await version()
      let fence = version < Self.restartAllVersion ? Fence.liveness : .restartAll
      let previous = detected.withLock { detected in
        defer { detected = fence }
        return detected
      }
      if previous != fence {
        logger.notice(
          "fence chosen by the API server's version",
          metadata: ["version": "\(version)", "fence": "\(fence.rawValue)"])
      }
      return true
    } catch {
      logger.warning(
        "could not read the API server's version",
        metadata: ["fence": "\(current.rawValue)", "reason": "\(error)"])
      return false
    }
  }

  func run() async throws {
    try? await cancelWhenGracefulShutdown {
      var hasVersion = self.detected.withLock { $0 } != nil
      while true {
        try await self.time.sleep(for: hasVersion ? Self.interval : Self.retryInterval)
        hasVersion = await self.refresh()
      }
    }
  }
}
