import HookFacts
import Kubernetes
import PodContract

/// The Pods of Deployments and StatefulSets that held a key, or counted as `UnguardedHolders`, and are being
/// replaced. Their successors go before the queue. Every replica keeps this, because a drain can move the leader
/// at the same time.
struct LostHolders: Sendable {
  struct Loss: Sendable {
    let podUID: String
    let workload: WorkloadReference
    var expiresAt: Duration
  }

  /// How long a key waits for a successor once its holder is gone.
  static let timeout = Duration.seconds(StartTimeout.defaultSeconds)

  private(set) var byKey: [NamespacedKey: [Loss]] = [:]

  /// Notes a change of a Pod.
  ///
  /// - Parameter isGone: Whether the Pod has been deleted, or its node has failed.
  mutating func update(_ pod: ManagedPod, after old: ManagedPod?, isGone: Bool, now: Duration) {
    func serves(_ pod: ManagedPod) -> Bool { pod.stage == .started && !pod.isBeingDeleted }
    guard let workload = pod.replacingWorkload else { return }
    var losses = byKey[pod.key] ?? []
    defer { byKey[pod.key] = losses.isEmpty ? nil : losses }
    let own = losses.firstIndex { $0.podUID == pod.reference.uid }
    let expiresAt = now + Self.timeout + (isGone ? .zero : pod.gracePeriod)
    if serves(pod), !isGone {
      guard old.map(serves) != true else { return }
      if let index = own ?? losses.firstIndex(where: { $0.workload == workload }) {
        losses.remove(at: index)
      }
    } else if let own {
      if isGone { losses[own].expiresAt = expiresAt }
    } else if old.map(serves) == true, isGone || pod.isBeingDeleted || !pod.isFailing {
      losses.append(Loss(podUID: pod.reference.uid, workload: workload, expiresAt: expiresAt))
    }
  }

  /// Notes that a Pod has ended which ran without the key that its workload has.
  mutating func add(
    podUID: String, of workload: WorkloadReference, key: NamespacedKey, now: Duration
  ) {
    byKey[key, default: []].append(
      Loss(podUID: podUID, workload: workload, expiresAt: now + Self.timeout))
  }

  /// Forgets the losses that have expired, and returns their keys.
  mutating func removeExpired(now: Duration) -> [NamespacedKey] {
    let keys = byKey.filter { $1.contains { $0.expiresAt <= now } }.map(\.key)
    for key in keys {
      let left = byKey[key]?.filter { $0.expiresAt > now }
      byKey[key] = left?.isEmpty == false ? left : nil
    }
    return keys
  }
}
