import Coordination
import Core
import HookStatus
import Kubernetes
import Logging
package import PodContract
package import ServiceKit
import ServiceLifecycle
import StoreAccess

/// The numbers of permits that an administrator has set, and that Pods cannot change.
///
/// The chart writes them into the ConfigMap `SERVICE-limits`. Each replica reads that every few
/// seconds, and resizes the semaphores that are in use.
package final class PermitLimits: Service {
  private static let interval = Duration.seconds(5)
  /// How often limits are applied although they have not changed. A sidecar can write to Redis.
  private static let reapplyInterval = Duration.seconds(60)

  private let read: @Sendable () async throws(KubernetesError) -> KeyLimits
  private let semaphore: Semaphore
  private let time: any TimeSource
  private let logger: Logger
  /// Nil until the first response.
  private let limits = Observed<KeyLimits?>(nil)

  /// Returns nil without access to the API server.
  ///
  /// - Parameters:
  ///   - service: The name of the webhook's Service.
  ///   - allowsSharing: Whether the store lets namespaces share a key.
  init?(
    service: String, cluster: ClusterAccess, semaphore: Semaphore, allowsSharing: Bool,
    time: any TimeSource = SystemTime(), logger: Logger
  ) {
    guard let client = cluster.makeClient(maximumConnections: 1) else { return nil }
    read = { () throws(KubernetesError) in
      let limits = try await KeyLimits.read(ofService: service, in: cluster.namespace, with: client)
      guard limits.aliases.isEmpty || allowsSharing else {
        throw KubernetesError(.malformed, "sharedWith needs permits in Leases")
      }
      return limits
    }
    self.semaphore = semaphore
    self.time = time
    self.logger = logger
  }

  package var current: KeyLimits { limits.current ?? KeyLimits() }
  package var isKnown: Bool { limits.current != nil }

  /// A replica that does not know the limits would let Pods set their own.
  package var healthCheck: HealthCheck {
    HealthCheck("limits") { [limits] in
      limits.current == nil ? .unhealthy("the limits have not been read") : .healthy
    }
  }

  /// Follows the ConfigMap until graceful shutdown or cancellation.
  package func run() async throws {
    try? await cancelWhenGracefulShutdown { [self] in
      var applied: (lengths: [NamespacedKey: Int], at: Duration)?
      var lastProblem: String?
      while true {
        let problem = await refresh()
        if let problem, problem != lastProblem {
          logger.warning("the limits could not be read", metadata: ["reason": "\(problem)"])
        }
        lastProblem = problem
        let lengths = current.lengths
        let isDue = applied.map {
          $0.lengths != lengths || time.now - $0.at >= Self.reapplyInterval
        }
        if isDue ?? true, await apply(lengths) { applied = (lengths, time.now) }
        try await time.sleep(for: isKnown ? Self.interval : .seconds(1))
      }
    }
  }

  /// Returns why the previous limits stay, if they do.
  private func refresh() async -> String? {
    do throws(KubernetesError) {
      let found = try await read()
      limits.update { $0 = found }
      return nil
    } catch {
      return "\(error)"
    }
  }

  /// Returns false if a key has to be tried again.
  private func apply(_ lengths: [NamespacedKey: Int]) async -> Bool {
    let failures = Observed<[String]>([])
    await concurrentForEach(Array(lengths)) { [self] key, length in
      do {
        let deadline = time.now + Self.interval
        let stored = try await semaphore.store.counts(key, deadline: deadline).length
        guard let stored, stored != length else { return }
        _ = try await semaphore.resize(
          key, to: length, lockTTL: .seconds(PermitTerms.defaultExpiration), deadline: deadline)
      } catch {
        failures.update { $0.append("\(error)") }
      }
    }
    guard let reason = failures.current.first else { return true }
    logger.warning("a limit could not be applied", metadata: ["reason": "\(reason)"])
    return false
  }
}
