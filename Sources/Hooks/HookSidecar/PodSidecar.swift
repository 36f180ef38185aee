import Coordination
import Core
import CoreMetrics
import GrantFile
import Logging
import Metrics
import PodContract
import ServiceKit
import ServiceLifecycle

/// Holds one Pod's lock or permit: takes over the *claim* that the webhook acquired at admission, renews it,
/// and publishes it to the supervisors. ``RenewalPolicy`` says what happens if it cannot be renewed.
///
/// On graceful shutdown, it goes on renewing until no application runs, and then releases. Cancellation
/// releases nothing.
///
/// A Pod that has run and may have kept data gets its lock again only if no other Pod has had it since. Otherwise
/// it is *outdated*: ``run()`` throws, and the webhook has the Pod replaced.
///
/// ```
///            no claim            acquired           lost, and not replaced
///  claiming ──────────▶ waiting ─────────▶ holding ───────────────────────▶ claiming
///      │                                    ▲  │ SIGTERM, and no application runs
///      └───────── claim taken over ─────────┘  ▼
///                                           released
/// ```
final class PodSidecar: Service {
  /// The time from the stop signal until SIGKILL for an application that has lost an unlimited grant.
  private static let stopTimeout = Duration.seconds(2)

  private let runtime: SidecarRuntime
  private let policy: RenewalPolicy
  private let metrics: RenewalMetrics

  var status: SidecarStatus { runtime.status }
  private var store: any SidecarStore { runtime.store }
  private var resource: ResourceKind { store.resource }
  private var configuration: SidecarConfiguration { runtime.configuration }
  private var supervisors: any SupervisorLink { runtime.effects.supervisors }
  private var time: any TimeSource { runtime.time }
  private var logger: Logger { runtime.logger }

  /// Creates the sidecar of a lock, which does nothing until ``run()``. The caller must run the store.
  init(
    configuration: SidecarConfiguration, timing: LockTiming, store: any LockHolderStore,
    time: any TimeSource = SystemTime(), hedgeTime: (any TimeSource)? = nil,
    effects: SidecarEffects, logger: Logger
  ) {
    runtime = SidecarRuntime(
      configuration, store: SidecarLock(store: store, key: configuration.key, ttl: timing.ttl),
      time: time, hedgeTime: hedgeTime ?? time, effects: effects,
      logger: configuration.labeled(logger))
    policy = .failClosed(timing)
    metrics = RenewalMetrics(.lock)
  }

  /// Creates the sidecar of a permit, which does nothing until ``run()``. The caller must run the semaphore.
  init(
    configuration: SidecarConfiguration, settings: PermitSettings, semaphore: Semaphore,
    time: any TimeSource = SystemTime(), hedgeTime: (any TimeSource)? = nil,
    effects: SidecarEffects, logger: Logger
  ) {
    let logger = configuration.labeled(logger)
    let store = SidecarSemaphore(
      semaphore: semaphore, key: configuration.key, settings: settings, time: time, logger: logger)
    runtime = SidecarRuntime(
      configuration, store: store, time: time, hedgeTime: hedgeTime ?? time, effects: effects,
      logger: logger)
    policy = .failOpen(interval: settings.heartbeatInterval)
    metrics = RenewalMetrics(.permit)
  }

  func run() async throws { try await runtime.run { try await self.hold() } }

  /// The HTTP routes for the kubelet's probes, the application and Prometheus.
  ///
  /// - Parameter registry: The metrics that `/metrics` serves.
  func routes(registry: PrometheusRegistry) -> MonitorRoutes { runtime.routes(registry: registry) }

  // MARK: - Holding

  /// Acquires and renews, and starts over after a loss. Ends only by throwing.
  private func hold() async throws {
    var holder = configuration.holder
    holder.claimID = configuration.token.publicID
    holder.firstGrantID = supervisors.firstTerm?.hexString
    var kept = try await resume(&holder)
    while true {
      let grant = if let kept { kept } else { try await acquire(&holder) }
      try Task.checkCancellation()
      runtime.openGate()
      kept = try await recover(from: try await renewUntilLost(grant, holder), &holder)
    }
  }

  private func renewUntilLost(_ first: HeldGrant, _ holder: Holder) async throws -> LossReason {
    var grant = first
    var isRemembered = false
    var next = policy.nextRenewal(
      of: grant, start: time.now, now: time.now, jitter: .random(in: -1...1))
    while true {
      let giveUpAt = policy.timing?.giveUpTime(grant)
      try await time.sleep(until: min(next, giveUpAt ?? next))
      let start = time.now
      if let giveUpAt, start >= giveUpAt { return .expiring }
      do {
        guard let renewed = try await renew(grant, as: holder) else { return .taken }
        metrics.renewed.increment()
        metrics.timeLeft?.record(duration: grant.validUntil - time.now)
        grant = renewed
        // Renewals make up for an earlier write that failed, as on a full volume.
        if !isRemembered { isRemembered = remember(grant, as: holder) }
        publish(grant)
        next = policy.nextRenewal(
          of: grant, start: start, now: time.now, jitter: .random(in: -1...1))
      } catch {
        try Task.checkCancellation()
        next = policy.nextAttempt(for: grant, start: start, now: time.now)
      }
    }
  }

  /// Only a grant that stops its application is worth hedged requests. The renewals of others would crowd out
  /// all changes in a slow store, which counts their failure as an outage and reclaims nothing.
  private func renew(_ grant: HeldGrant, as holder: Holder) async throws -> HeldGrant? {
    let reference = LockGrant.Reference(
      token: grant.token, fencingToken: grant.fencingToken, validUntil: grant.validUntil)
    @Sendable func attempt(_ deadline: Duration) async throws -> HeldGrant? {
      do {
        return try await store.renew(reference, as: holder, deadline: deadline)
      } catch {
        try Task.checkCancellation()
        metrics.failedRenewals.increment()
        logger.warning("\(resource) could not be renewed", metadata: ["reason": "\(error)"])
        throw error
      }
    }
    guard let request = policy.timing?.renewal(of: grant, time: runtime.retrier.hedgeTime) else {
      return try await attempt(time.now + StoreRetrier.attemptTimeout)
    }
    return try await request.run(attempt)
  }

  /// - Parameter how: The log's word for the acquisition.
  private func didAcquire(_ grant: HeldGrant, as holder: Holder, _ how: String) -> HeldGrant {
    runtime.recordAcquisition()
    logger.notice(
      "\(resource) \(how)", metadata: grant.fencingToken.map { ["fencingToken": "\($0)"] })
    remember(grant, as: holder)
    publish(grant)
    return grant
  }

  /// Saves a grant that a restarted sidecar must renew in time, and returns whether nothing was left to save.
  @discardableResult
  private func remember(_ grant: HeldGrant, as holder: Holder) -> Bool {
    let record = LockRecord(token: grant.token, holder: holder)
    if policy.timing == nil || supervisors.history == .acquired(record) { return true }
    supervisors.remember(record)
    return false
  }

  /// Makes a new or renewed grant visible to the probes, and then to the supervisors. That starts the
  /// application, which may read `/lock` at once.
  private func publish(_ grant: HeldGrant) {
    status.hold(
      grant.token,
      .init(
        fencingToken: grant.fencingToken, validUntil: grant.validUntil,
        giveUpAt: policy.timing?.giveUpTime(grant)))
    if let timing = policy.timing {
      supervisors.publish(timing.localGrant(grant))
    } else if supervisors.grant != RenewalPolicy.unlimitedGrant, !Task.isCancelled {
      supervisors.publish(RenewalPolicy.unlimitedGrant)
    }
  }

  // MARK: - Losing

  /// Has the application stopped, unless the policy lets another grant replace the lost one.
  ///
  /// - Returns: The replacement.
  private func recover(from loss: LossReason, _ holder: inout Holder) async throws -> HeldGrant? {
    metrics.losses[loss]?.increment()
    guard policy.timing != nil else { return try await replaceGrant(&holder) }
    runtime.recordNotHeld()
    // An expiring grant stays, so that the application can use the margin to stop.
    if loss == .taken { supervisors.revoke() }
    logger.error("\(resource) lost", metadata: ["reason": "\(loss.rawValue)"])
    runtime.effects.setTerminationMessage("\(resource) \(configuration.key) lost: \(loss.message)")
    return nil
  }

  /// Acquires for an application that is still running, or has it stopped if nothing is free.
  private func replaceGrant(_ holder: inout Holder) async throws -> HeldGrant? {
    while true {
      switch try await store.acquire(as: &holder, waiter: nil, retrier: runtime.retrier) {
      case .granted(let grant): return didAcquire(grant, as: holder, "acquired")
      case .undecided(let delay, _): try await time.sleep(for: delay.jittered)
      case .outdated: throw SidecarRuntime.Outdated()
      case .refused(let refusal):
        runtime.recordNotHeld()
        logger.error("permit lost, and none is free", metadata: refusal.metadata)
        runtime.effects.setTerminationMessage(
          "\(resource) of \(configuration.key) lost, and none is free")
        var ending = RenewalPolicy.unlimitedGrant
        ending.deadlines = .init(stop: time.now, kill: time.now + Self.stopTimeout)
        supervisors.publish(ending)
        // A grant without deadlines must not stay. Removing it works even on a full volume.
        if supervisors.grant == RenewalPolicy.unlimitedGrant { supervisors.revoke() }
        return nil
      }
    }
  }

  // MARK: - Acquiring

  /// Renews the grant under which an earlier sidecar of this Pod has let the application run.
  ///
  /// - Returns: Nil if there is none, or if it is lost and not replaced.
  private func resume(_ holder: inout Holder) async throws -> HeldGrant? {
    // No other Pod can acquire the earlier sidecar's lock before this instant.
    let giveUpAt = supervisors.grant?.deadlines?.stop
    let isRunning =
      policy.timing == nil ? supervisors.grant == RenewalPolicy.unlimitedGrant : giveUpAt != nil
    guard isRunning else { return nil }
    runtime.restarts.increment()
    if let record = try await earlierGrant() {
      holder.inherit(from: record)
      let result = try await runtime.retrier.retry(
        "\(resource) could not be resumed", until: giveUpAt
      ) { [store, holder] in
        try await store.renew(
          .init(token: record.token, validUntil: giveUpAt), as: holder, deadline: $0)
      }
      if case let grant?? = result { return didAcquire(grant, as: holder, "resumed") }
      if result != nil, giveUpAt != nil { supervisors.revoke() }
    }
    return try await recover(from: .absent, &holder)
  }

  /// Finds the grant of a running application. One that fails open counts as held until the store objects.
  private func earlierGrant() async throws -> LockRecord? {
    if case .acquired(let record) = supervisors.history { return record }
    guard policy.timing == nil else { return nil }
    runtime.held.record(1)
    status.hold(nil, .init())
    status.openGate()
    // No release of a bound grant was requested while the application ran. The store counts the return of a
    // holder whose claim it has reclaimed.
    let own = try await ownGrant()
    guard supervisors.history == .initial else { return own?.holder?.podUID == nil ? nil : own }
    return own ?? LockRecord(token: configuration.token, holder: nil)
  }

  /// Takes over the claim or this Pod's last grant. If that fails, waits in the wait queue.
  private func acquire(_ holder: inout Holder) async throws -> HeldGrant {
    if let token = try await usableToken(&holder) {
      let grant = try await runtime.retrier.retry("\(resource) could not be taken over") {
        [store, holder] in try await store.renew(.init(token: token), as: holder, deadline: $0)
      }
      if let grant { return didAcquire(grant, as: holder, "taken over") }
    }
    holder.since = time.unixSeconds
    return try await runtime.waitInQueue { try await poll(&$0, &holder) }
  }

  /// Returns a token for which no release can be in flight, and completes `holder` from its record.
  /// Releases the Pod's grant if it has another.
  private func usableToken(_ holder: inout Holder) async throws -> Token? {
    if case .acquired(let record) = supervisors.history { return record.token }
    guard let own = try await ownGrant() else { return nil }
    holder.inherit(from: own)
    // A bound grant means that the history is incomplete, as after a reboot of the node.
    if own.holder?.podUID == nil, supervisors.history == .initial { return own.token }
    _ = try await discard(own)
    return nil
  }

  private func poll(_ waiter: inout Waiter, _ holder: inout Holder) async throws
    -> SidecarAcquisition
  {
    // No grant is valid now, so no first run can begin after this read.
    holder.firstGrantID = supervisors.firstTerm?.hexString
    switch try await store.acquire(as: &holder, waiter: waiter, retrier: runtime.retrier) {
    case .outdated: throw SidecarRuntime.Outdated()
    case .granted(let grant):
      status.didReceive(grant.token)
      try await runtime.confirmStart()
      return .granted(didAcquire(grant, as: holder, "acquired"))
    case .refused(let refusal):
      // A response was lost, so a release of this token may be in flight. Start over with a new one.
      if let blocker = refusal.blocker, configuration.owns(blocker), try await discard(blocker) {
        return .undecided(retryAfter: SidecarRuntime.shortestPollInterval)
      }
      // Other programs acquire in Redis or etcd without recording the last holder.
      if holder.firstGrantID != nil, refusal.blocker.map(configuration.owns) == false {
        throw SidecarRuntime.Outdated()
      }
      runtime.reportWaiting(
        refusal.detail, ahead: refusal.position?.ahead ?? 0, metadata: refusal.metadata)
      waiter.arrival = refusal.position?.arrival ?? waiter.arrival
      return .refused(refusal)
    case .undecided(let delay, let position):
      waiter.arrival = position?.arrival ?? waiter.arrival
      return .undecided(retryAfter: delay)
    }
  }

  private func ownGrant() async throws -> LockRecord? {
    try await runtime.retrier.retry("\(resource) could not be read") { [store, configuration] in
      try await store.ownGrant(of: configuration, expecting: configuration.token, deadline: $0)
    }
  }

  /// Releases a grant of this Pod that it cannot use. Returns false if an application may still be running.
  private func discard(_ grant: LockRecord) async throws -> Bool {
    guard await runtime.supervision.revokeAndConfirm() else { return false }
    _ = try await runtime.retrier.retry("\(resource) could not be released") { [store] in
      try await store.release(grant.token, podUID: grant.holder?.podUID, deadline: $0)
    }
    return true
  }
}

extension Holder {
  /// Takes what only an earlier grant knows. A claim has no UID, and must be bound to this Pod's.
  fileprivate mutating func inherit(from grant: LockRecord) {
    since = grant.holder?.since ?? since
    owner = grant.holder?.owner ?? owner
  }
}

private struct RenewalMetrics: Sendable {
  let renewed: Counter
  let failedRenewals: Counter
  /// Nil for permits, whose applications do not stop when the time is up.
  let timeLeft: Timer?
  /// Created at startup, so that Prometheus sees the first loss as an increase.
  let losses: [LossReason: Counter]

  init(_ resource: ResourceKind) {
    renewed = Counter(label: "\(resource)_renewed_total")
    failedRenewals = Counter(label: "\(resource)_renewal_failures_total")
    timeLeft = resource == .lock ? Timer(label: "lock_time_left_seconds") : nil
    losses = Dictionary(
      uniqueKeysWithValues: LossReason.allCases.map { reason in
        let dimensions = resource == .lock ? [("reason", reason.rawValue)] : []
        return (reason, Counter(label: "\(resource)_lost_total", dimensions: dimensions))
      })
  }
}
