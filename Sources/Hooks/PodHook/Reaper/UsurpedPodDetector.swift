import Coordination
import Core
import Kubernetes

/// Finds usurped Pods: those that keep running while another Pod holds their lock, for example
/// because their sidecar was frozen while the lease expired.
///
/// Pod status lags by seconds, and a sidecar normally stops the application itself. A Pod is
/// therefore reported only after it has been usurped for a whole grace period.
struct UsurpedPodDetector: Sendable {
  static let interval = Duration.seconds(5)
  private static let gracePeriod = Duration.seconds(15)

  /// When each Pod, by UID, was first seen without its lock; `nil` once it has been reported.
  private var suspects: [String: Duration?] = [:]

  /// - Parameters:
  ///   - contenders: The running Pods, by key.
  ///   - owner: Returns the UID of the lock's holder, or `nil` if it is free or unknown.
  /// - Returns: The Pods whose grace period has passed. Each is returned once, unless it is passed
  ///   to `recheck(_:now:)`.
  mutating func find(
    _ contenders: [NamespacedKey: [ManagedPod]], now: Duration,
    owner: (NamespacedKey) async -> String?
  ) async -> [ManagedPod] {
    var found: [ManagedPod] = []
    var current: [String: Duration?] = [:]
    for (key, pods) in contenders {
      guard let owner = await owner(key) else { continue }
      for pod in pods where pod.reference.uid != owner {
        var since = suspects[pod.reference.uid, default: now]
        if let start = since, now - start >= Self.gracePeriod {
          found.append(pod)
          since = nil
        }
        current.updateValue(since, forKey: pod.reference.uid)
      }
    }
    suspects = current
    return found
  }

  /// Makes the next `find` return the Pod again if it is still usurped.
  mutating func recheck(_ pod: ManagedPod, now: Duration) {
    suspects.updateValue(now - Self.gracePeriod, forKey: pod.reference.uid)
  }
}

/// Deletes a usurped Pod after confirming that another Pod still holds its lock.
///
/// Watch data can be stale, so this reads the Pod and the lock again. The deletion has a
/// `resourceVersion` precondition and does nothing if the Pod changes in between.
struct UsurpedPodDeleter: Sendable {
  private static let storeTimeout = Duration.seconds(2)

  let client: KubernetesClient
  let identity: HookIdentity
  let locks: any LockStore
  let time: any TimeSource

  /// The UID of the lock's holder, or `nil` if it is free or unknown.
  func owner(of key: NamespacedKey) async -> String? {
    let snapshot = try? await locks.inspect(
      key, podUID: nil, deadline: time.now + Self.storeTimeout)
    return snapshot?.owner?.record.holder?.podUID
  }

  /// - Returns: Whether the Pod was deleted.
  func delete(_ pod: ManagedPod) async throws(KubernetesError) -> Bool {
    guard let latest = try await client.pod(pod.reference), !latest.isBeingDeleted,
      let current = try? ManagedPod(latest, of: identity), current.needsLock,
      current.key == pod.key,
      let owner = await owner(of: pod.key), owner != pod.reference.uid
    else { return false }
    return try await client.delete(pod.reference, version: latest.resourceVersion)
  }
}
