package import Coordination
package import Core
package import PodContract
package import PodInjection

/// Acquires locks for `exactly-one-pod-hook`, so that at most one Pod per key runs. A *claim* is a
/// lock acquired in the store at admission, which the Pod's sidecar takes over.
package struct LockClaimProvider: ClaimProvider {
  private let store: any LockStore
  /// How long a claim lasts if no sidecar takes it over.
  private let claimTTL: Duration
  private let usesLeases: Bool
  private let maximumTolerance: Int
  private let time: any TimeSource

  /// Below this many seconds, a busy node or a slow store can make a healthy Pod lose its lock.
  private static let minimumSafeExpiration = 10
  /// Below this many seconds, a restart of the API server can outlast a lock in a Lease.
  private static let minimumLeaseExpiration = 60
  /// A tolerance must exceed the expiration by this many seconds, or no promise would fit into it.
  private static let minimumToleranceGain = 15

  /// - Parameters:
  ///   - store: Keeps the locks.
  ///   - claimTTL: How long a claim lasts if no sidecar takes it over.
  ///   - usesLeases: Whether `store` keeps its locks in Kubernetes Leases.
  ///   - maximumTolerance: The outage tolerance in seconds, unless a Pod asks for less. 0 if the
  ///     webhook is no witness.
  ///   - time: Dates the messages of refusals.
  package init(
    store: any LockStore, claimTTL: Duration, usesLeases: Bool = false, maximumTolerance: Int = 0,
    time: any TimeSource = SystemTime()
  ) {
    self.store = store
    self.claimTTL = claimTTL
    self.usesLeases = usesLeases
    self.maximumTolerance = maximumTolerance
    self.time = time
  }

  package var stores: [any CoordinationStore] { [store] }
  package var annotationRules: PodAnnotations.Rules { .init(expiration: LockTerms.expirationRange) }

  package func acquire(
    _ key: NamespacedKey, _ annotations: PodAnnotations, for holder: Holder, deadline: Duration
  ) async throws -> ClaimResult {
    switch try await store.acquire(key, as: holder, ttl: claimTTL, deadline: deadline) {
    case .granted(let grant): return .granted(grant.token, fencingToken: grant.fencingToken)
    case .taken(let owner): return taken(owner, holder)
    }
  }

  package func dryRunAcquire(
    _ key: NamespacedKey, _ annotations: PodAnnotations, for holder: Holder, deadline: Duration
  ) async throws -> ClaimResult {
    let snapshot = try await store.inspect(key, deadline: deadline)
    let owner = snapshot.owner ?? snapshot.waiters.first.map { .waiting($0, position: nil) }
    if let owner { return taken(owner, holder) }
    return .granted(ClaimResult.placeholder, fencingToken: snapshot.fencingToken + 1)
  }

  private func taken(_ owner: LockOwnership, _ holder: Holder) -> ClaimResult {
    let message = RefusalMessage.lockTaken(owner, podOwner: holder.owner, now: time.unixSeconds)
    return .refused(.taken, message, mayHaveClaims: owner.record.holder?.podUID == nil)
  }

  package func pendingHolder(
    _ key: NamespacedKey, token: Token, deadline: Duration
  ) async throws -> Holder? {
    try await pendingClaims(key, deadline: deadline)[token]
  }

  package func pendingClaims(
    _ key: NamespacedKey, deadline: Duration
  ) async throws -> [Token: Holder] {
    let owner = try await store.inspect(key, deadline: deadline).owner
    guard let record = owner?.record, let holder = record.holder, holder.podUID == nil
    else { return [:] }
    return [record.token: holder]
  }

  package func release(_ key: NamespacedKey, token: Token, deadline: Duration) async throws -> Bool
  {
    try await store.release(key, token: token, podUID: nil, deadline: deadline)
  }

  package func releaseInBackground(_ key: NamespacedKey, token: Token) {
    store.releaseInBackground(key, token: token, podUID: nil)
  }

  package func terms(for annotations: PodAnnotations) -> SidecarSettings.Terms {
    .lock(
      LockTerms(
        expirationSeconds: min(annotations.expiration, maximumExpiration),
        toleranceSeconds: tolerance(for: annotations)))
  }

  private func tolerance(for annotations: PodAnnotations) -> Int {
    let seconds = min(annotations.tolerance ?? .max, maximumTolerance)
    return seconds >= annotations.expiration + Self.minimumToleranceGain ? seconds : 0
  }

  private var maximumExpiration: Int {
    usesLeases ? LeaseStoreConfiguration.maximumExpiration : .max
  }

  package func warnings(for annotations: PodAnnotations) -> [String] {
    expirationWarnings(for: annotations) + toleranceWarnings(for: annotations)
  }

  package func disagreements(
    _ key: NamespacedKey, _ annotations: PodAnnotations, deadline: Duration
  ) async -> [String] { [] }

  package func didQueue(_ key: NamespacedKey) {}

  private func toleranceWarnings(for annotations: PodAnnotations) -> [String] {
    let granted = tolerance(for: annotations)
    guard let wanted = annotations.tolerance, wanted != granted else { return [] }
    let reason =
      if !usesLeases {
        "with Redis and etcd, holders do not need the API server"
      } else if wanted > maximumTolerance {
        "the webhook allows at most \(maximumTolerance)"
      } else {
        "it must exceed the expiration by \(Self.minimumToleranceGain) or more"
      }
    return ["outage-tolerance \(wanted) is reduced to \(granted): \(reason)"]
  }

  private func expirationWarnings(for annotations: PodAnnotations) -> [String] {
    let expiration = annotations.expiration
    let advice =
      "it is the delay of a failover, not a limit on the run time, so 60 is usually right"
    if expiration > maximumExpiration {
      return [
        "expiration \(expiration) is reduced to \(maximumExpiration), the maximum with Leases; "
          + advice
      ]
    }
    if expiration > LeaseStoreConfiguration.maximumExpiration {
      return ["expiration \(expiration) is long: \(advice)"]
    }
    if usesLeases, expiration < Self.minimumLeaseExpiration, tolerance(for: annotations) == 0 {
      return [
        "expiration \(expiration) is short for Leases: a brief outage of the API server stops the "
          + "Pod; use \(Self.minimumLeaseExpiration) or more, or Redis or etcd"
      ]
    }
    guard expiration < Self.minimumSafeExpiration else { return [] }
    return [
      "expiration \(expiration) is below \(Self.minimumSafeExpiration): "
        + "a slow node or store can make a healthy Pod lose its lock"
    ]
  }
}
