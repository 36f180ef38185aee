import Coordination
import Core
import HookStatus
import Kubernetes
import PodContract
import Synchronization

/// Counts the running applications of each key that a Pod or a Job wants, so that 0 can alert.
final class IdleKeyMonitor: Sendable {
  private static let storeTimeout = Duration.seconds(2)

  private let store: HookStore
  private let issuer: String?
  private let time: any TimeSource
  /// The keys under which a Pod has ended since the last count. A short Job can run between two.
  private let recentKeys = Mutex<Set<NamespacedKey>>([])

  init(_ store: HookStore, issuer: String?, time: any TimeSource) {
    self.store = store
    self.issuer = issuer
    self.time = time
  }

  func didEnd(_ pod: ManagedPod) {
    if pod.stage == .stopped { recentKeys.withLock { _ = $0.insert(pod.key) } }
  }

  /// - Parameters:
  ///   - pods: All Pods of the watch.
  ///   - served: Keys whose applications run in unguarded Pods.
  ///   - isStranded: Whether a Pod's node is not ready.
  func count(
    _ pods: [ManagedPod], queue: QueueSnapshot?, served: Set<NamespacedKey>,
    isStranded: (ManagedPod) -> Bool
  ) async -> [KeyGauges.Series: Int] {
    var counts: [NamespacedKey: Int] = [:]
    // These wait for something else, which is not this key's fault.
    var blocked: Set<String> = []
    for entry in (queue?.entries ?? [:]).values.flatMap(\.values) {
      if entry.size == 0 || entry.obstacle == .earlierQueue || entry.obstacle == .laterQueue {
        blocked.insert(entry.reference.uid)
      } else if entry.isWaiting {
        counts[entry.key] = 0
      }
    }
    for pod in pods where !pod.hasEnded {
      let isRunning = await isRunning(pod, isStranded: isStranded(pod))
      // Only a StatefulSet has no other Pod while this one terminates.
      let isWanted = !pod.isBeingDeleted || pod.controller?.kind == "StatefulSet"
      let isBlocked = pod.lacksPrerequisite || blocked.contains(pod.reference.uid)
      if isRunning || isWanted && !isBlocked { counts[pod.key, default: 0] += isRunning ? 1 : 0 }
    }
    for key in served.union(recentKeys.withLock { exchange(&$0, with: []) }) {
      counts[key] = max(counts[key] ?? 0, 1)
    }
    for (key, count) in counts where count == 0 {
      let deadline = time.now + Self.storeTimeout
      if await store.isHeldElsewhere(key, than: issuer, deadline: deadline) { counts[key] = 1 }
    }
    return Dictionary(counts.map { (KeyGauges.Series($0), $1) }, uniquingKeysWith: +)
  }

  /// Asks the store if the Pod's status may be wrong. Returns true if that cannot tell.
  private func isRunning(_ pod: ManagedPod, isStranded: Bool) async -> Bool {
    // A standby's status shows only its label.
    guard !pod.isFailing, pod.stage == .started || pod.stage == .starting && pod.isStandbyReady
    else { return false }
    let deadline = time.now + Self.storeTimeout
    if isStranded {
      let role = try? await store.role(of: pod, deadline: deadline)
      return role == nil || role == .holder
    }
    if pod.stage == .started { return true }
    let holders = try? await store.holders(pod.key, deadline: deadline)
    return holders?.contains { $0.podUID == pod.reference.uid } ?? true
  }
}
