package import Coordination
package import Core
package import Logging
import PodContract
package import PodInjection
package import StoreAPI
package import StoreAccess

/// The values in which the two webhooks differ. All code above them is the same for locks and permits.
package struct Hook: Sendable {
  package let store: any KeyStore
  /// Keeps the leader's lock.
  package let locks: any LockStore
  /// The stores that must be running and healthy.
  package let backends: [any CoordinationStore]
  package let notices: any NoticeBoard
  /// What the sidecar of a Pod with these annotations holds.
  let terms: @Sendable (PodAnnotations) -> SidecarSettings.Terms
  /// The admission warnings about valid annotations.
  let warnings: @Sendable (PodAnnotations) -> [String]
  /// Serves the sidecars' requests to the store API.
  package let endpoint: @Sendable (Witness?) -> StoreEndpoint
  package private(set) var gauges: SemaphoreGauges?
  package private(set) var limits: PermitLimits?
  private let rules: PodAnnotations.Rules

  package var annotationRules: PodAnnotations.Rules {
    var rules = rules
    rules.limits = limits?.current ?? KeyLimits()
    return rules
  }

  /// Creates `exactly-one-pod-hook`.
  ///
  /// - Parameters:
  ///   - store: Keeps the locks.
  ///   - maximumTolerance: The outage tolerance in seconds, unless a Pod asks for less. It applies only to
  ///     a store that needs the API server.
  ///   - time: The store's clock.
  package init(
    locks store: any LockStore, maximumTolerance: Int = 0, time: any TimeSource = SystemTime()
  ) {
    let policy = ExpirationPolicy(traits: store.traits, maximumTolerance: maximumTolerance)
    self.store = Locks(store, time: time)
    locks = store
    backends = [store]
    notices = LockNoticeBoard(store)
    terms = { .lock(policy.terms(for: $0)) }
    warnings = { policy.warnings(for: $0) }
    endpoint = { .locks(store, witness: $0) }
    rules = PodAnnotations.Rules(expiration: LockTerms.expirationRange)
  }

  /// Creates `at-least-semaphore-pod-hook`.
  ///
  /// - Parameters:
  ///   - store: Keeps the permits.
  ///   - locks: Keeps the leader's lock, and the lock around each semaphore if `store` needs one.
  ///   - name: The owner that other clients see while this one holds that lock.
  ///   - heartbeatInterval: How often a sidecar renews its permit.
  ///   - limits: Where an administrator's limits are: the name of the webhook's Service, and its cluster.
  ///   - time: The stores' clock.
  ///   - logger: Receives failures to read the limits and the gauges.
  package init(
    permits store: any SemaphoreStore, locks: any LockStore, name: String,
    heartbeatInterval: Duration,
    limits: (service: String, cluster: ClusterAccess)? = nil, time: any TimeSource = SystemTime(),
    logger: Logger
  ) {
    let semaphores = Semaphores(store, locks: locks, name: name, time: time)
    let limits = limits.flatMap {
      PermitLimits(
        service: $0.service, cluster: $0.cluster, semaphore: semaphores.semaphore,
        allowsSharing: store.traits.canShareKeys, logger: logger)
    }
    self.store = semaphores
    self.locks = locks
    self.limits = limits
    backends = [locks, store]
    notices = store.noticeBoard ?? LockNoticeBoard(locks)
    gauges = SemaphoreGauges(store: store, time: time, logger: logger)
    terms = {
      .permit(
        PermitTerms(
          length: $0.length, lockSeconds: $0.expiration,
          heartbeatIntervalSeconds: Int(heartbeatInterval.components.seconds),
          staleThresholdSeconds: Int(store.staleAfter.components.seconds)))
    }
    warnings = { annotations in
      guard let ignored = annotations.ignoredLength else { return [] }
      return [
        "an administrator has set the length of this key to \(annotations.length), so remove the "
          + "annotation length: \(ignored.debugDescription), which is ignored"
      ]
    }
    endpoint = { _ in .permits(store) { limits?.current ?? KeyLimits() } }
    rules = PodAnnotations.Rules(
      expiration: PermitTerms.expirationRange, defaultExpiration: PermitTerms.defaultExpiration,
      length: PermitTerms.lengthRange, maximumLeaseLength: store.traits.maximumPermits)
  }
}
