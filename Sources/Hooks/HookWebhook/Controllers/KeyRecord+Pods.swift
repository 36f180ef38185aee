import Coordination
import Kubernetes

extension KeyRecord {
  /// What the store knows about a Pod.
  enum Role: Sendable {
    case holder
    /// The webhook's claim still waits for the Pod's sidecar.
    case claimant
    /// It is in the wait queue, or the queue is too long to tell.
    case waiter
    case absent
  }

  /// A wait queue of this length may be truncated.
  private static let longQueue = 100
  /// From this age in seconds, a claim's Pod has probably been refused by a later admission step.
  private static let orphanAge = 10

  /// Returns the claim that still waits for a Pod's sidecar.
  func claim(of pod: ManagedPod) -> Grant? { claim(withID: pod.claimID) }

  func role(of pod: ManagedPod) -> Role {
    let role = role(ofUID: pod.reference.uid)
    return role != .holder && claim(of: pod)?.isStale == false ? .claimant : role
  }

  func role(ofUID uid: String) -> Role {
    if grant(boundTo: uid)?.isStale == false { return .holder }
    return hasWaiter(uid) || waiters.count >= Self.longQueue ? .waiter : .absent
  }

  /// About how many Pods an admission would let in now.
  ///
  /// - Parameter now: Unix time in seconds.
  func vacancies(now: Int) -> Int {
    let free = (length ?? .max) - usedCount - waitingCount
    // An admission takes over a claim whose Pod was never created.
    return free > 0 ? free : holders.count { $0.podUID == nil && $0.since < now - Self.orphanAge }
  }
}
