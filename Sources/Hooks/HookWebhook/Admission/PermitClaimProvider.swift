package import Coordination
package import PodContract
package import PodInjection

/// Acquires permits for `at-least-semaphore-pod-hook`, so that N Pods per key can run at once. A
/// *claim* is a permit acquired in the store at admission, which the Pod's sidecar takes over.
/// `length` is the number of permits.
package struct PermitClaimProvider: ClaimProvider {
  private let semaphore: Semaphore
  package let stores: [any CoordinationStore]
  /// How long a claim lasts if no sidecar takes it over.
  private let claimTTL: Duration
  private let heartbeatInterval: Duration
  private let gauges: SemaphoreGauges
  private let usesLeases: Bool
  private let limits: PermitLimits?

  /// - Parameters:
  ///   - stores: The lock store and the permit store, which the webhook runs and checks.
  ///   - gauges: Notified of each semaphore for which a permit is requested.
  package init(
    semaphore: Semaphore, stores: [any CoordinationStore], claimTTL: Duration,
    heartbeatInterval: Duration, gauges: SemaphoreGauges, usesLeases: Bool = false,
    limits: PermitLimits? = nil
  ) {
    self.limits = limits
    self.semaphore = semaphore
    self.stores = stores
    self.claimTTL = claimTTL
    self.heartbeatInterval = heartbeatInterval
    self.gauges = gauges
    self.usesLeases = usesLeases
  }

  package var annotationRules: PodAnnotations.Rules {
    var rules = PodAnnotations.Rules(
      expiration: PermitTerms.expirationRange, defaultExpiration: PermitTerms.defaultExpiration,
      length: PermitTerms.lengthRange,
      maximumLeaseLength: usesLeases ? LeaseStoreConfiguration.maximumPermits : nil)
    rules.limits = limits?.current ?? KeyLimits()
    return rules
  }

  package func acquire(
    _ key: NamespacedKey, _ annotations: PodAnnotations, for holder: Holder, deadline: Duration
  ) async throws -> ClaimResult {
    gauges.track(key)
    // Acquiring sets the length, which a Pod that is refused must not do.
    if annotations.policy == .deny, !annotations.isLengthFixed {
      let counts = try await semaphore.store.counts(key, deadline: deadline)
      if counts.length != annotations.length, isFull(counts, annotations) {
        return exhausted(counts, annotations.length, for: holder)
      }
    }
    let result = try await semaphore.acquire(
      key, length: annotations.length, lockTTL: .seconds(annotations.expiration), as: holder,
      lifetime: min(claimTTL, semaphore.store.staleAfter), deadline: deadline)
    switch result {
    case .granted(let token): return .granted(token, fencingToken: nil)
    case .exhausted(let counts): return exhausted(counts, annotations.length, for: holder)
    }
  }

  package func dryRunAcquire(
    _ key: NamespacedKey, _ annotations: PodAnnotations, for holder: Holder, deadline: Duration
  ) async throws -> ClaimResult {
    let counts = try await semaphore.store.counts(key, deadline: deadline)
    if isFull(counts, annotations) { return exhausted(counts, annotations.length, for: holder) }
    return .granted(ClaimResult.placeholder, fencingToken: nil)
  }

  private func isFull(_ counts: SemaphoreCounts, _ annotations: PodAnnotations) -> Bool {
    counts.inFlight - counts.stale + counts.waiting >= annotations.length
  }

  private func exhausted(_ counts: SemaphoreCounts, _ length: Int, for pod: Holder) -> ClaimResult {
    .refused(
      .exhausted,
      RefusalMessage.noPermit(counts, length: min(counts.length ?? length, length), for: pod),
      mayHaveClaims: counts.inFlight > 1 || counts.oldest?.holder?.podUID == nil)
  }

  package func pendingHolder(
    _ key: NamespacedKey, token: Token, deadline: Duration
  ) async throws -> Holder? {
    let permit = try await semaphore.store.permit(key, token: token, deadline: deadline)
    guard let holder = permit?.holder, holder.podUID == nil else { return nil }
    return holder
  }

  package func pendingClaims(
    _ key: NamespacedKey, deadline: Duration
  ) async throws -> [Token: Holder] {
    var claims: [Token: Holder] = [:]
    for permit in try await semaphore.store.permits(key, deadline: deadline)
    where permit.holder?.podUID == nil {
      claims[permit.token] = permit.holder
    }
    return claims
  }

  package func release(_ key: NamespacedKey, token: Token, deadline: Duration) async throws -> Bool
  {
    try await semaphore.store.release(key, token: token, podUID: nil, deadline: deadline)
  }

  package func releaseInBackground(_ key: NamespacedKey, token: Token) {
    semaphore.store.releaseInBackground(key, token: token, podUID: nil)
  }

  package func terms(for annotations: PodAnnotations) -> SidecarSettings.Terms {
    .permit(
      PermitTerms(
        length: annotations.length, lockSeconds: annotations.expiration,
        heartbeatIntervalSeconds: Int(heartbeatInterval.components.seconds),
        staleThresholdSeconds: Int(semaphore.store.staleAfter.components.seconds)))
  }

  package func warnings(for annotations: PodAnnotations) -> [String] {
    guard let ignored = annotations.ignoredLength else { return [] }
    return [
      "an administrator has set the length of this key to \(annotations.length), so remove the "
        + "annotation length: \(ignored.debugDescription), which is ignored"
    ]
  }

  package func disagreements(
    _ key: NamespacedKey, _ annotations: PodAnnotations, deadline: Duration
  ) async -> [String] {
    guard !annotations.isLengthFixed,
      let counts = try? await semaphore.store.counts(key, deadline: deadline),
      counts.inFlight + counts.waiting > 0, let length = counts.length, length != annotations.length
    else { return [] }
    return [
      "length is \(annotations.length), but other Pods use this key with \(length): each new Pod "
        + "changes the limit for all, so give every workload the same length"
    ]
  }

  package func didQueue(_ key: NamespacedKey) { gauges.track(key) }
}

extension SemaphoreError: ClaimError {
  package var outcome: AdmissionOutcome {
    switch self {
    case .store(let error): error.outcome
    case .foreignLock: .misconfigured
    default: .storeUnavailable
    }
  }
}
