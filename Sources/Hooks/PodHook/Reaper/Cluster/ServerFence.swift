import Coordination
import Kubernetes
import Logging
import ServiceLifecycle
import Synchronization

/// The fence `auto`: the best one that the API server's version knows.
package final class ServerFence: Service {
  /// The first version whose API server takes `RestartAllContainers`.
  static let firstVersion = KubernetesVersion(major: 1, minor: 36)
  private static let interval = Duration.seconds(3600)
  private static let pause = Duration.seconds(10)

  private let version: @Sendable () async throws -> KubernetesVersion
  private let time: any MonotonicTime
  private let logger: Logger
  /// Nil: no version is known yet.
  private let known = Mutex<Fence?>(nil)

  init(
    time: any MonotonicTime, logger: Logger,
    version: @escaping @Sendable () async throws -> KubernetesVersion
  ) {
    self.version = version
    self.time = time
    self.logger = logger
  }

  /// Without a version, the one that protects.
  var current: Fence { known.withLock { $0 } ?? .restartAll }

  /// Asks for the version.
  /// - Returns: whether there was an answer.
  @discardableResult
  func refresh() async -> Bool {
    do {
      let version = try await version()
      let fence = version < Self.firstVersion ? Fence.liveness : .restartAll
      let last = known.withLock { known in
        defer { known = fence }
        return known
      }
      if last != fence {
        logger.notice(
          "fence chosen by the API server's version",
          metadata: ["version": "\(version)", "fence": "\(fence.rawValue)"])
      }
      return true
    } catch {
      logger.warning(
        "the API server's version is not known",
        metadata: ["fence": "\(current.rawValue)", "reason": "\(error)"])
      return false
    }
  }

  package func run() async throws {
    try? await cancelWhenGracefulShutdown {
      var isKnown = self.known.withLock { $0 } != nil
      while true {
        try await self.time.sleep(for: isKnown ? Self.interval : Self.pause)
        isKnown = await self.refresh()
      }
    }
  }
}
