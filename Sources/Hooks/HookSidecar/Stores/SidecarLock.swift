import Coordination
import Core
import Logging
import PodContract

/// The ``SidecarStore`` of a lock.
struct SidecarLock: SidecarStore {
  let store: any LockHolderStore
  let key: NamespacedKey
  /// How long the lock lasts after each renewal.
  let ttl: Duration

  var resource: ResourceKind { .lock }
  var backend: any HolderStore { store }

  func acquire(as holder: inout Holder, waiter: Waiter?, retrier: StoreRetrier) async throws
    -> SidecarAcquisition
  {
    let (result, since) = try await retrier.retry("lock could not be requested") { [holder] in
      var holder = holder
      holder.since = retrier.time.unixSeconds
      let result = try await store.acquire(key, as: holder, ttl: ttl, waiter: waiter, deadline: $0)
      return (result, holder.since)
    }
    holder.since = since
    return switch result {
    case .granted(let grant): .granted(HeldGrant(grant))
    case .taken(let owner): .refused(refusal(by: owner, hasPlace: waiter?.arrival != nil))
    case .outdated: .outdated
    }
  }

  func renew(_ grant: LockGrant.Reference, as holder: Holder, deadline: Duration)
    async throws(StoreError) -> HeldGrant?
  {
    let result = try await store.renew(key, grant, as: holder, ttl: ttl, deadline: deadline)
    return if case .renewed(let renewed) = result { HeldGrant(renewed) } else { nil }
  }

  func ownGrant(of pod: SidecarConfiguration, expecting token: Token?, deadline: Duration)
    async throws(StoreError)
    -> LockRecord?
  {
    do throws(StoreError) {
      let record = try await store.inspect(key, deadline: deadline).owner?.record
      return record.flatMap { pod.owns($0) ? $0 : nil }
    } catch {
      // A sidecar cannot use a lock without a quorum, so that must keep it neither from the wait queue nor
      // from exiting.
      guard error.kind == .ownerUnknown else { throw error }
      return nil
    }
  }

  func demand(deadline: Duration) async throws(StoreError) -> FailureDetector.Demand {
    let lock = try await store.inspect(key, deadline: deadline)
    if !lock.waiters.isEmpty { return .awaited }
    return lock.owner == nil ? .unused : .taken
  }

  private func refusal(by owner: LockOwnership, hasPlace: Bool) -> SidecarAcquisition.Refusal {
    let name = owner.record.holder?.displayName ?? "(no name)"
    var refusal = SidecarAcquisition.Refusal(
      detail: owner.isWaiting
        ? "\(key): Pod \(name) is first in the wait queue" : "\(key): held by Pod \(name)",
      metadata: [owner.isWaiting ? "first" : "holder": "\(name)"], position: owner.position,
      blocker: owner.isWaiting ? nil : owner.record)
    if let reason = owner.pauseReason {
      refusal.detail = "\(key): \(reason)"
      refusal.metadata = ["reason": "\(reason)"]
    }
    guard hasPlace || owner.position == nil else {
      // Each server orders a new waiter on its own, so send them the agreed arrival time at once.
      refusal.retryAfter = .zero
      return refusal
    }
    let ahead = owner.position?.ahead ?? 0
    refusal.isNearFront = ahead <= 1
    if ahead == 0, let timeLeft = owner.timeLeft, timeLeft < SidecarRuntime.pollInterval {
      // Poll soon after a crashed holder's grant expires. Some stores report only whole seconds.
      refusal.retryAfter = max(timeLeft, SidecarRuntime.shortestPollInterval)
    }
    return refusal
  }
}

extension HeldGrant {
  fileprivate init(_ lock: LockGrant) {
    self.init(token: lock.token, fencingToken: lock.fencingToken, validUntil: lock.validUntil)
  }
}
