package import PodContract

/// One read of a lock or a semaphore.
package struct KeyRecord: Sendable {
  /// How much of a key is read, and how old it may be.
  package enum Scope: Sendable {
    /// The current counts and the oldest grant. The cost does not grow with the number of permits.
    case summary
    case current
    /// Everything, as it was a few seconds ago or later. With Leases, that usually costs no request.
    case recent
  }

  /// A lock or a permit that is held.
  package struct Grant: Sendable, Equatable {
    package let token: Token
    /// Nil if another implementation holds it.
    package let holder: Holder?
    /// The time until it expires unless it is renewed. Nil if it never does, and zero if the reader cannot tell.
    package var timeLeft: Duration?
    /// Set if a witness decides when the lock ends, so that ``timeLeft`` is only an upper bound.
    package var witnessedTTL: Duration?
    /// The time since a permit was last renewed. Nil for a lock.
    package var renewalAge: Duration?

    package init(token: Token, holder: Holder?) {
      self.token = token
      self.holder = holder
    }

    init(_ owner: LockOwnership) {
      self.init(token: owner.record.token, holder: owner.record.holder)
      timeLeft = owner.timeLeft
      witnessedTTL = owner.witnessedTTL
    }

    init(_ permit: Permit, staleAfter: Duration) {
      self.init(token: permit.token, holder: permit.holder)
      timeLeft = staleAfter - permit.renewalAge
      renewalAge = permit.renewalAge
    }

    /// Whether it is an expired permit, which stays until another Pod asks for one.
    package var isStale: Bool { timeLeft ?? .zero < .zero }
    /// Whether the webhook has acquired it at admission, and no sidecar has taken it over.
    package var isClaim: Bool { holder != nil && holder?.podUID == nil }
  }

  /// The witness of a held lock.
  package enum Witness: Sendable, Hashable {
    case absent
    case replica(String)
    /// The holder and this replica are both silent, so nobody frees the lock on time.
    case silent(String)
  }

  /// The oldest renewal comes first.
  package let grants: [Grant]
  package let holders: [Holder]
  /// In their order. A long wait queue is truncated.
  package let waiters: [Holder]
  /// Nil for a semaphore that has never been used.
  package let length: Int?
  /// When a lock expires unless it is renewed, on the store's `TimeSource`. No watch reports that.
  package let expiresAt: Duration?
  /// The greatest fencing token of a lock so far, or 0 if none is known. Nil for a semaphore.
  package private(set) var fencingToken: UInt64?
  /// Whether locks in this store can have a witness.
  package private(set) var supportsWitness = false
  /// Nil unless it is a held lock that can have one.
  package private(set) var witness: Witness?
  /// A semaphore's totals. Nil for a lock.
  package private(set) var counts: SemaphoreCounts?
  /// The length of the wait queue.
  package internal(set) var waitingCount: Int
  /// In a refusal, see ``LockOwnership/pauseReason``.
  package internal(set) var pauseReason: String?
  private let waiterUIDs: Set<String>
  private var grantsByUID: [String: Grant] = [:]
  private var claimsByID: [String: Grant] = [:]

  package init(grants: [Grant], waiters: [Holder], length: Int? = 1, expiresAt: Duration? = nil) {
    self.grants = grants
    holders = grants.compactMap(\.holder)
    self.waiters = waiters
    waitingCount = waiters.count
    self.length = length
    self.expiresAt = expiresAt
    waiterUIDs = Set(waiters.compactMap(\.podUID))
    for grant in grants {
      if let uid = grant.holder?.podUID { grantsByUID[uid] = grant }
      if grant.isClaim { claimsByID[grant.token.publicID] = grant }
    }
  }

  /// - Parameter now: When the snapshot was taken.
  package init(_ lock: LockSnapshot, now: Duration) {
    self.init(
      grants: lock.owner.map { [Grant($0)] } ?? [], waiters: lock.waiters,
      expiresAt: lock.owner?.timeLeft.map { now + $0 })
    fencingToken = lock.fencingToken
    supportsWitness = lock.supportsWitness
    guard lock.supportsWitness, lock.owner != nil else { return }
    witness = lock.witness.map(lock.isFailoverDelayed ? Witness.silent : Witness.replica) ?? .absent
  }

  /// - Parameter staleAfter: How long a permit lasts after a renewal.
  package init(_ semaphore: SemaphoreSnapshot, staleAfter: Duration) {
    self.init(
      grants: semaphore.permits.map { Grant($0, staleAfter: staleAfter) },
      waiters: semaphore.waiters, length: semaphore.counts.length)
    counts = semaphore.counts
    waitingCount = semaphore.counts.waiting
  }

  /// Whether it is the record of a lock.
  package var isLock: Bool { counts == nil }

  /// How many grants there are. A summary may list fewer.
  package var grantCount: Int { max(counts?.inFlight ?? 0, grants.count) }

  /// The grants that keep a waiter from acquiring.
  package var usedCount: Int {
    guard let counts, counts.inFlight > grants.count else { return grants.count { !$0.isStale } }
    return counts.inFlight - counts.stale
  }

  /// How many waiters could not acquire now.
  package var shortfall: Int { min(waitingCount, waitingCount + grantCount - (length ?? 0)) }

  /// Returns the lock or permit that a Pod's sidecar has acquired or taken over.
  package func grant(boundTo uid: String) -> Grant? { grantsByUID[uid] }

  /// Returns the claim whose token has this public ID, unless a sidecar has taken it over.
  package func claim(withID id: String) -> Grant? { claimsByID[id] }

  /// Whether ``waiters`` has the Pod with this UID.
  package func hasWaiter(_ uid: String) -> Bool { waiterUIDs.contains(uid) }
}
