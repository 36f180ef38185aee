import Core
import HookStatus
import Kubernetes
import Logging
import Synchronization

/// Deletes the Pods of unreachable nodes once their locks have expired, so that their controllers
/// replace them.
///
/// Kubernetes waits five minutes, because the Pods may still be running. An expired lock shows that the
/// supervisor has stopped the application. A Pod that still renews its lock, or its place in the wait
/// queue, has lost only its kubelet, and stays.
final class DeadNodeEvictor: Sendable {
  /// How long a new leader waits. After an outage of the control plane all locks in Leases have
  /// expired, and sidecars and kubelets need time to report back.
  static let settlingTime = Duration.seconds(15)
  private static let storeTimeout = Duration.seconds(2)

  private let store: HookStore
  private let evict: @Sendable (ManagedPod) async throws -> Void
  private let time: any TimeSource
  private let logger: Logger
  private let startsAt: Duration
  /// Whether each node is unreachable, by name.
  private let nodes = Mutex<(isUnreachable: [String: Bool], isListed: Bool)>(([:], false))

  init(
    _ store: HookStore, time: any TimeSource, logger: Logger,
    evict: @escaping @Sendable (ManagedPod) async throws -> Void
  ) {
    self.store = store
    self.evict = evict
    self.time = time
    self.logger = logger
    startsAt = time.now + Self.settlingTime
  }

  func apply(_ change: Reflector<KubernetesNode>.Change) {
    nodes.withLock { nodes in
      switch change {
      case .listStarted: nodes = ([:], false)
      case .listFinished: nodes.isListed = true
      case .upserted(let node): nodes.isUnreachable[node.name] = node.isUnreachable
      case .deleted(let node): nodes.isUnreachable[node.name] = nil
      }
    }
  }

  /// The unreachable nodes. If they are the majority, the control plane is more likely to be cut off
  /// than they are to be dead, and none is returned.
  var deadNodes: Set<String> {
    nodes.withLock { nodes in
      let names = Set(nodes.isUnreachable.filter(\.value).keys)
      return nodes.isListed && names.count * 2 <= nodes.isUnreachable.count ? names : []
    }
  }

  /// Returns those of `pods` that are not on a dead node.
  func survivors(of pods: [ManagedPod]) -> [ManagedPod] {
    let deadNodes = deadNodes
    return pods.filter { $0.node.map(deadNodes.contains) != true }
  }

  /// Evicts those of `pods` that are due.
  func evictExpired(of pods: [ManagedPod]) async {
    guard time.now >= startsAt else { return }
    let deadNodes = deadNodes
    let stranded = pods.filter {
      $0.eviction != .never && $0.stage != .stopped && $0.node.map(deadNodes.contains) == true
    }
    await concurrentForEach(stranded) { [self] pod in
      do {
        let role = try await store.role(of: pod, deadline: time.now + Self.storeTimeout)
        if role == .absent { try await evict(pod) }
      } catch {
        logger.warning(
          "could not evict a Pod from an unreachable node",
          metadata: ["key": "\(pod.key)", "pod": "\(pod.reference.name)", "reason": "\(error)"])
      }
    }
  }
}
