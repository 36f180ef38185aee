import Coordination
import JSON
import Kubernetes

/// A state machine that tracks the Pods that use a lock or semaphore permit, and turns their watch
/// events into releases and Kubernetes Events.
struct PodTracker: Sendable {
  enum Action: Sendable, Hashable {
    /// Release the Pod's lock or permit. The Pod has stopped, was rejected by the kubelet, or seems
    /// to have been deleted before it was scheduled.
    case release(ManagedPod)
    /// Publish a Kubernetes Event.
    case report(ManagedPod, EventKind)
  }

  enum EventKind: Sendable, Hashable {
    case acquired
    case lost
    case waiting
    case released
  }

  private struct TrackedPod {
    var pod: ManagedPod
    /// When this replica first saw the Pod in its current stage.
    var since: Duration
    var isReported = false
  }

  /// A Pod that takes longer than this to start is assumed to be waiting for another Pod.
  private static let waitingThreshold = Duration.seconds(5)

  private let identity: HookIdentity
  private var podsByUID: [String: TrackedPod] = [:]
  /// During a relist, the UIDs that have not been seen yet.
  private var missing: Set<String>?

  init(_ identity: HookIdentity) { self.identity = identity }

  var count: Int { podsByUID.count }

  /// Applies one watch event and returns the actions to perform.
  mutating func apply(_ change: PodWatch.Change, now: Duration) throws(JSONError) -> [Action] {
    switch change {
    case .listStarted:
      missing = Set(podsByUID.keys)
      return []
    case .listFinished:
      // Their deletion was not observed, so they may have been scheduled and still be running. Let
      // their leases expire.
      for uid in missing ?? [] { podsByUID[uid] = nil }
      missing = nil
      return []
    case .upserted(let pod):
      missing?.remove(pod.reference.uid)
      guard let pod = try ManagedPod(pod, of: identity) else { return [] }
      return update(pod, now: now)
    case .deleted(let pod):
      guard let pod = try ManagedPod(pod, of: identity) else { return [] }
      let last = podsByUID.removeValue(forKey: pod.reference.uid)?.pod
      switch pod.stage {
      case .stopped, .rejected: return last?.stage == pod.stage ? [] : [.release(pod)]
      case .unscheduled: return [.release(pod)]
      case .starting, .started: return []
      }
    }
  }

  private mutating func update(_ pod: ManagedPod, now: Duration) -> [Action] {
    let last = podsByUID[pod.reference.uid]
    if let last, last.pod.stage == pod.stage {
      podsByUID[pod.reference.uid]?.pod = pod
    } else {
      podsByUID[pod.reference.uid] = TrackedPod(pod: pod, since: now)
    }
    if pod.stage == .stopped || pod.stage == .rejected {
      return last?.pod.stage == pod.stage ? [] : [.release(pod)]
    }
    // A previous leader has reported anything that happened before the Pod was first seen.
    guard let last else { return [] }
    var actions: [Action] = []
    if pod.losses > last.pod.losses { actions.append(.report(pod, .lost)) }
    if pod.stage == .started, last.pod.stage != .started { actions.append(.report(pod, .acquired)) }
    return actions
  }

  /// The Pods that are waiting for a lock or permit. Each is returned only once.
  mutating func waiting(now: Duration) -> [ManagedPod] {
    var pods: [ManagedPod] = []
    for (uid, tracked) in podsByUID
    where tracked.pod.usesNativeSidecar && tracked.pod.stage == .starting && !tracked.isReported
      && now - tracked.since >= Self.waitingThreshold
    {
      podsByUID[uid]?.isReported = true
      pods.append(tracked.pod)
    }
    return pods
  }

  /// The Pods that must hold their lock, for each key that has more than one started Pod.
  func contenders() -> [NamespacedKey: [ManagedPod]] {
    var byKey: [NamespacedKey: [ManagedPod]] = [:]
    for tracked in podsByUID.values
    where tracked.pod.stage == .started || tracked.pod.runsApplication {
      byKey[tracked.pod.key, default: []].append(tracked.pod)
    }
    return byKey.filter { $0.value.count > 1 }
      .mapValues { $0.filter(\.needsLock) }
      .filter { !$0.value.isEmpty }
  }
}
