package import Kubernetes
package import PodContract

/// A ``KeyState`` that can be kept in a Lease.
package protocol LeaseState: KeyState {
  /// The IDs of the waiters, in order.
  var waiterIDs: [String] { get }
  /// The prefix of the Leases' names, and the value of their label.
  static var kind: String { get }
  /// Describes the holders for `kubectl get leases`. Nil if nothing is held.
  func leaseHolder(in namespace: String) -> KubernetesLease.Holder?
  /// The IDs of the tokens that may change the Lease directly.
  var credentialIDs: [String] { get }
  /// The number of waiters and permits, which make the Lease grow.
  var entryCount: Int { get }
  /// When the lock or a permit becomes free unless it is renewed. Nil if one is free already.
  var freeAt: Duration? { get }
  /// Counts a `renewTime` that the holder has set directly as a renewal.
  mutating func observeRenewal(at unixMilliseconds: Int, _ observer: TimestampObserver)
  /// Applies a release that a holder has marked directly, if that credential is the holder's.
  mutating func observeRelease(of tokenID: String, by credentialID: String)
  /// Drops everything that has expired, and returns whether the rest can be deleted.
  mutating func cleanUp(_ context: ChangeContext) -> Bool
  /// Begins or ends the wait queue's liveness check. Every change ends with this.
  mutating func updateLivenessCheck(_ context: ChangeContext)
  /// Whether a holder is late whose expiry an outage of the API server would postpone.
  func hasLateRenewal(now: Duration) -> Bool
  /// Whether nothing is free and the holders are those of `old`. The change is then worth less than
  /// a renewal or a release with which it could conflict.
  func competesWithHolders(of old: Self) -> Bool
  /// The last renewal of each holder, by token.
  var renewals: [Token: HolderRenewal] { get }
}

extension LeaseState {
  /// Whether writing `next` would add nothing: it only renews holders that have already been renewed,
  /// in the same way, since the state was `earlier`.
  func hasRenewals(of next: Self, since earlier: Self) -> Bool {
    let stored = renewals
    let before = earlier.renewals
    let changes = next.renewals.filter { stored[$0.key] != $0.value }
    return !changes.isEmpty
      && changes.allSatisfy { token, change in
        guard let old = before[token], let last = stored[token] else { return false }
        return last.renewal.at != old.renewal.at && last.covers(change)
      }
  }
}

extension LockState: LeaseState {
  package static var kind: String { "lock" }

  package func leaseHolder(in namespace: String) -> KubernetesLease.Holder? {
    owner.map { .init("\(namespace)/\($0.holder.displayName)", $0.renewal.at, for: $0.lifetime) }
  }

  package var credentialIDs: [String] { owner?.credentialIDs ?? [] }
  package var waiterIDs: [String] { waitQueue.ids }
  package var entryCount: Int { waitQueue.ids.count }
  package var freeAt: Duration? { owner?.expiresAt }

  package var renewals: [Token: HolderRenewal] {
    guard let owner else { return [:] }
    let renewal = HolderRenewal(
      owner.renewal, of: owner.holder, credentialIDs: owner.credentialIDs, witness: owner.witness)
    return [owner.token: renewal]
  }

  /// The admission policy lets `renewTime` only increase, so each renewal is a new event.
  package mutating func observeRenewal(at unixMilliseconds: Int, _ observer: TimestampObserver) {
    guard let last = owner?.renewal.at else { return }
    owner?.renewal.at = Timestamp(last, movedTo: unixMilliseconds, observer: observer)
  }

  package mutating func observeRelease(of tokenID: String, by credentialID: String) {
    if owner?.token.publicID == tokenID, credentialIDs.contains(credentialID) { owner = nil }
  }

  package mutating func cleanUp(_ context: ChangeContext) -> Bool {
    removeExpired(now: context.now)
    return isEmpty
  }

  package mutating func updateLivenessCheck(_ context: ChangeContext) {
    waitQueue.updateLivenessCheck(isFree: ownership(now: context.now) == nil, context)
  }

  package func hasLateRenewal(now: Duration) -> Bool { false }

  package func competesWithHolders(of old: LockState) -> Bool { owner != nil && owner == old.owner }
}

extension SemaphoreState: LeaseState {
  package static var kind: String { "semaphore" }

  package func leaseHolder(in namespace: String) -> KubernetesLease.Holder? {
    inFlight.last.map { last in
      let others = inFlight.count > 1 ? " and \(inFlight.count - 1) more" : ""
      let prefix = last.holder.namespace == nil ? "\(namespace)/" : ""
      return .init(
        prefix + last.holder.displayName + others, last.renewal.at, for: last.renewal.ttl)
    }
  }

  package var credentialIDs: [String] { inFlight.flatMap { $0.credentialIDs ?? [] } }
  package var waiterIDs: [String] { waitQueue.ids }
  package var entryCount: Int { inFlight.count + waitQueue.ids.count }

  package var freeAt: Duration? {
    guard let length = length.map(Int.init), inFlight.count >= length else { return nil }
    return inFlight.map(\.renewal.expiresAt).sorted().suffix(length).first
  }

  package var renewals: [Token: HolderRenewal] {
    inFlight.reduce(into: [:]) {
      $0[$1.token] = HolderRenewal($1.renewal, of: $1.holder, credentialIDs: $1.credentialIDs)
    }
  }

  /// Permits share their Lease, so they are renewed only through the webhook.
  package mutating func observeRenewal(at unixMilliseconds: Int, _ observer: TimestampObserver) {}

  package mutating func observeRelease(of tokenID: String, by credentialID: String) {
    for permit in inFlight
    where permit.credentialIDs?.contains(credentialID) == true && permit.token.publicID == tokenID {
      _ = release(permit.token, podUID: permit.holder.podUID, now: .zero)
    }
  }

  package mutating func cleanUp(_ context: ChangeContext) -> Bool {
    reclaim(context)
    waitQueue.removeExpired(now: context.now)
    return inFlight.isEmpty && waitQueue.ids.isEmpty
  }

  package mutating func updateLivenessCheck(_ context: ChangeContext) {
    waitQueue.updateLivenessCheck(isFree: hasFreePermit(now: context.now), context)
  }

  package func hasLateRenewal(now: Duration) -> Bool {
    inFlight.contains { $0.renewal.expiresAt - now < $0.renewal.ttl / 2 }
  }

  package func competesWithHolders(of old: SemaphoreState) -> Bool {
    inFlight == old.inFlight && inFlight.count >= Int(length ?? .max)
  }
}

extension KubernetesLease.Holder {
  fileprivate init(_ identity: String, _ renewedAt: Timestamp, for lifetime: Duration) {
    self.init(
      identity: identity, durationSeconds: Int(lifetime.components.seconds),
      renewedAtUnixMilliseconds: Timestamp.unixMilliseconds(of: renewedAt.id))
  }
}
