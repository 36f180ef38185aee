import Core
import JSON
import Kubernetes
import Logging
import PodInjection
import ServiceLifecycle
import Synchronization

/// Keeps a copy of all LimitRanges or all ResourceQuotas, so that an admission can size a sidecar
/// without an API request. Until the first list arrives, sidecars follow only their Pods.
final class ResourcePolicyCache: Service {
  /// By namespace and title.
  private typealias Policies = [String: [String: ResourcePolicy]]

  private let watch: Reflector<ResourcePolicy>
  private let current = Mutex<Policies>([:])

  /// - Parameter kind: `LimitRanges` or `ResourceQuotas`.
  init(
    _ kind: String, client: KubernetesClient, time: any TimeSource, logger: Logger,
    decode: @escaping @Sendable (JSONNode) throws -> ResourcePolicy
  ) {
    watch = Reflector(client, all: kind, time: time, logger: logger, decode: decode)
  }

  func policies(in namespace: String) -> [ResourcePolicy] {
    current.withLock { $0[namespace] ?? [:] }.values.sorted { $0.title < $1.title }
  }

  func run() async throws {
    try? await cancelWhenGracefulShutdown {
      // Collects a list, which replaces the policies only when it is complete.
      var listed: Policies?
      try await self.watch.run { change in
        switch change {
        case .listStarted: listed = [:]
        case .listFinished:
          self.current.withLock { $0 = listed ?? [:] }
          listed = nil
        case .upserted(let policy):
          listed?[policy.namespace, default: [:]][policy.title] = policy
          self.current.withLock { $0[policy.namespace, default: [:]][policy.title] = policy }
        case .deleted(let policy):
          self.current.withLock { policies in
            policies[policy.namespace]?[policy.title] = nil
            if policies[policy.namespace]?.isEmpty == true { policies[policy.namespace] = nil }
          }
        }
      }
    }
  }
}
