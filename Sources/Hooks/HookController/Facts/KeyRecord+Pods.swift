import HookFacts
import PodContract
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
  /// From this age in seconds, a claim without a Pod will not get one.
  private static let orphanAge = 3

  /// Returns the claim that still waits for a Pod's sidecar.
  func claim(of pod: ManagedPod) -> Grant? { claim(withID: pod.claimID) }

  func role(of pod: ManagedPod) -> Role {
    let role = role(ofUID: pod.reference.uid)
    return role != .holder && claim(of: pod)?.isStale == false ? .claimant : role
  }

  /// Whether a Pod's sidecar should be asking for the key, and the store has not heard from it. If that lasts, the
  /// sidecar cannot reach the store, or has given way after a failure.
  func lacksRequest(of pod: ManagedPod) -> Bool {
    pod.shouldRequestKey && !pod.hasPrerequisite && [.absent, .claimant].contains(role(of: pod))
  }

  func role(ofUID uid: String) -> Role {
    if grant(boundTo: uid)?.isStale == false { return .holder }
    return hasWaiter(uid) || waiters.count >= Self.longQueue ? .waiter : .absent
  }

  /// About how many Pods an admission would let in now.
  ///
  /// - Parameters:
  ///   - pods: Those of the key.
  ///   - now: Unix time in seconds.
  func vacancies(beside pods: [ManagedPod], now: Int) -> Int {
    let free = (length ?? .max) - usedCount - waitingCount
    // An admission takes over a claim whose Pod was never created.
    return free > 0 ? free : orphanCount(beside: pods, now: now)
  }

  /// How many claims are too old to still lack their Pod among `pods`, at the Unix time `now` in seconds.
  func orphanCount(beside pods: [ManagedPod], now: Int) -> Int {
    let ids = Set(pods.map(\.claimID))
    return grants.count {
      $0.isClaim && $0.holder?.since ?? now < now - Self.orphanAge
        && !ids.contains($0.token.publicID)
    }
  }
}
