import Coordination
import Kubernetes
import PodContract

/// One read of a key in the store. A lock is a semaphore with one permit here.
struct KeyRecord: Sendable {
  /// A lock or a permit that is held.
  struct Grant: Sendable, Equatable {
    let token: Token
    /// Nil if another implementation holds it.
    let holder: Holder?
    /// Whether it is a permit without heartbeats, which stays until another Pod asks for one.
    var isStale = false

    /// Whether the webhook has acquired it at admission, and no sidecar has taken it over.
    var isClaim: Bool { holder != nil && holder?.podUID == nil }
  }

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

  let grants: [Grant]
  let holders: [Holder]
  let waiters: [Holder]
  /// When a lock expires unless it is renewed. No watch reports that.
  let expiresAt: Duration?
  /// Nil for a semaphore that has never been used.
  let length: Int?
  private let waitingCount: Int
  private let waiterUIDs: Set<String>
  private var grantsByUID: [String: Grant] = [:]
  private var claimsByID: [String: Grant] = [:]

  /// - Parameter waitingCount: The length of the wait queue, if `waiters` may be truncated.
  init(
    grants: [Grant], waiters: [Holder], waitingCount: Int? = nil, length: Int? = 1,
    expiresAt: Duration? = nil
  ) {
    self.grants = grants
    holders = grants.compactMap(\.holder)
    self.waiters = waiters
    self.waitingCount = waitingCount ?? waiters.count
    self.length = length
    self.expiresAt = expiresAt
    waiterUIDs = Set(waiters.compactMap(\.podUID))
    for grant in grants {
      if let uid = grant.holder?.podUID { grantsByUID[uid] = grant }
      if grant.isClaim { claimsByID[grant.token.publicID] = grant }
    }
  }

  /// The grants that keep a waiter from acquiring.
  var usedCount: Int { grants.count { !$0.isStale } }

  /// How many waiters could not acquire now.
  var shortfall: Int { min(waitingCount, waitingCount + grants.count - (length ?? 0)) }

  /// Returns the lock or permit that a Pod's sidecar has acquired or taken over.
  func grant(boundTo uid: String) -> Grant? { grantsByUID[uid] }

  /// Returns the claim that still waits for a Pod's sidecar.
  func claim(of pod: ManagedPod) -> Grant? { claimsByID[pod.claimID] }

  func role(of pod: ManagedPod) -> Role {
    let role = role(ofUID: pod.reference.uid)
    return role != .holder && claim(of: pod)?.isStale == false ? .claimant : role
  }

  func role(ofUID uid: String) -> Role {
    if grant(boundTo: uid)?.isStale == false { return .holder }
    return waiterUIDs.contains(uid) || waiters.count >= Self.longQueue ? .waiter : .absent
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
