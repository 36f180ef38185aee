import Coordination
import Core
import CoreMetrics
import GrantFile
import Logging
import Metrics
import PodContract
import ServiceKit

/// Holds one Pod's lock in the store: takes over the *claim* (the lock that the webhook acquired at
/// admission), renews it and releases it on shutdown.
///
/// It fails closed. It publishes each renewal to the supervisors, which stop the application on
/// their own if the next one does not come in time.
///
/// ```
///           held by another          acquired          renewal refused or too late
///  claiming ───────────────▶ waiting ────────▶ holding ───────────────────────────▶ claiming
///      │                                        ▲  │ SIGTERM, and no application runs
///      └──────────── claim taken over ──────────┘  ▼
///                                               released
/// ```
final class LockSidecar: PodSidecar {
  private static let minimumInterval = Duration.milliseconds(50)

  private let runtime: SidecarRuntime
  private let timing: LockTiming
  private let store: any LockHolderStore
  private let metrics = LockMetrics()

  var status: SidecarStatus { runtime.status }
  private var configuration: SidecarConfiguration { runtime.configuration }
  private var key: NamespacedKey { configuration.key }
  private var supervisors: any SupervisorLink { runtime.effects.supervisors }
  private var time: any TimeSource { runtime.time }
  private var logger: Logger { runtime.logger }

  /// Creates a sidecar, which does nothing until ``run()``. The caller must run the store.
  init(
    configuration: SidecarConfiguration, timing: LockTiming, store: any LockHolderStore,
    time: any TimeSource = SystemTime(), hedgeTime: (any TimeSource)? = nil,
    effects: SidecarEffects, logger: Logger
  ) {
    runtime = SidecarRuntime(
      .lock, configuration: configuration, store: store, time: time, hedgeTime: hedgeTime ?? time,
      effects: effects, logger: logger)
    self.timing = timing
    self.store = store
  }

  func run() async throws {
    try await runtime.run(
      hold: { try await self.hold() },
      demand: { deadline in
        let lock = try await self.store.inspect(self.key, deadline: deadline)
        if !lock.waiters.isEmpty { return .awaited }
        return lock.owner == nil ? .unused : .taken
      },
      release: { try await self.release(deadline: $0) })
  }

  func routes(registry: PrometheusRegistry) -> MonitorRoutes {
    runtime.routes(registry: registry)
  }

  // MARK: - Holding

  /// Acquires and renews the lock, and starts over after a loss. Ends only by throwing.
  private func hold() async throws {
    var holder = configuration.holder
    holder.claimID = configuration.token.publicID
    var resumed = try await resume(&holder)
    while true {
      let grant = if let resumed { resumed } else { try await acquire(&holder) }
      resumed = nil
      runtime.openGate()
      handleLoss(try await renewUntilLost(grant, holder))
    }
  }

  private func renewUntilLost(_ first: LockGrant, _ holder: Holder) async throws -> LossReason {
    var grant = first
    var isRemembered = false
    var next = timing.nextRenewal(of: grant, after: time.now, jitter: .random(in: -1...1))
    while true {
      let giveUpAt = timing.giveUpTime(grant)
      try await time.sleep(until: min(next, giveUpAt))
      let now = time.now
      if now >= giveUpAt { return .expiring }
      do {
        let result = try await timing.renewal(of: grant, time: runtime.retrier.hedgeTime).run {
          [self, grant] in try await renew(grant, as: holder, deadline: $0)
        }
        guard case .extended(let renewed) = result else { return .taken }
        metrics.renewed.increment()
        metrics.timeLeft.record(duration: grant.validUntil - time.now)
        grant = renewed
        // Renewals make up for an earlier write that failed, as on a full volume.
        if !isRemembered { isRemembered = remember(grant, as: holder) }
        publish(grant)
        next = timing.nextRenewal(of: grant, after: time.now, jitter: .random(in: -1...1))
      } catch {
        try Task.checkCancellation()
        next = timing.nextAttempt(for: grant, start: now)
      }
    }
  }

  private func renew(
    _ grant: LockGrant, as holder: Holder, deadline: Duration
  ) async throws -> LockExtension {
    let reference = LockGrant.Reference(
      token: grant.token, fencingToken: grant.fencingToken, validUntil: grant.validUntil)
    do {
      return try await store.extend(key, reference, as: holder, ttl: timing.ttl, deadline: deadline)
    } catch {
      try Task.checkCancellation()
      metrics.failedRenewals.increment()
      logger.warning("lock could not be renewed", metadata: ["reason": "\(error)"])
      throw error
    }
  }

  private func didAcquire(
    _ grant: LockGrant, as holder: Holder, _ message: Logger.Message
  ) -> LockGrant {
    runtime.recordAcquisition()
    logger.notice(message, metadata: ["fencingToken": "\(grant.fencingToken)"])
    remember(grant, as: holder)
    publish(grant)
    return grant
  }

  /// Saves the lock for a restarted sidecar, and returns whether it was saved already.
  @discardableResult
  private func remember(_ grant: LockGrant, as holder: Holder) -> Bool {
    let record = LockRecord(token: grant.token, holder: holder)
    if supervisors.history == .acquired(record) { return true }
    supervisors.remember(record)
    return false
  }

  /// Makes a new or renewed grant visible to the supervisors and the probes.
  private func publish(_ grant: LockGrant) {
    let giveUpAt = timing.giveUpTime(grant)
    status.hold(
      grant.token,
      .init(fencingToken: grant.fencingToken, validUntil: grant.validUntil, giveUpAt: giveUpAt))
    // This starts the application, which may read `/lock` at once.
    supervisors.publish(timing.localGrant(grant))
  }

  private func handleLoss(_ reason: LossReason) {
    runtime.recordNotHeld()
    metrics.losses[reason]?.increment()
    // An expiring grant stays, so that the application can use the margin to stop.
    if reason == .taken { supervisors.revoke() }
    logger.error("lock lost", metadata: ["reason": "\(reason.rawValue)"])
    runtime.effects.setTerminationMessage("lock \(key) lost: \(reason.message)")
  }

  // MARK: - Acquiring

  /// Resumes the lock if an earlier sidecar of this Pod left a grant file.
  ///
  /// - Returns: `nil` if there is none, or the lock is lost.
  private func resume(_ holder: inout Holder) async throws -> LockGrant? {
    // No other Pod can acquire the previous sidecar's lock before this instant.
    guard let giveUpAt = supervisors.grant?.deadlines?.stop else { return nil }
    runtime.restarts.increment()
    if case .acquired(let record) = supervisors.history {
      holder = record.holder ?? holder
      let result = try await runtime.retrier.retry("lock could not be resumed", until: giveUpAt) {
        [self, holder] in
        try await store.extend(
          key, .init(token: record.token, validUntil: giveUpAt), as: holder, ttl: timing.ttl,
          deadline: $0)
      }
      if case .extended(let grant) = result { return didAcquire(grant, as: holder, "lock resumed") }
      if case .notHeld = result { supervisors.revoke() }
    }
    handleLoss(.absent)
    return nil
  }

  /// Takes over the claim or this Pod's last lock. If that fails, waits in the wait queue.
  private func acquire(_ holder: inout Holder) async throws -> LockGrant {
    if let token = try await usableToken(&holder) {
      let result = try await runtime.retrier.retry("lock could not be taken over") {
        [self, holder] in
        try await store.extend(key, .init(token: token), as: holder, ttl: timing.ttl, deadline: $0)
      }
      if case .extended(let grant) = result {
        return didAcquire(grant, as: holder, "lock taken over")
      }
    }
    return try await runtime.waitInQueue { try await poll(&$0, &holder) }
  }

  /// Returns a token for which no release can be in flight, and completes `holder` from its record.
  private func usableToken(_ holder: inout Holder) async throws -> Token? {
    switch supervisors.history {
    case .revoked: return nil
    case .acquired(let record): return record.token
    case .initial:
      let record = try await runtime.retrier.retry("lock could not be read") {
        try await self.confirmedRecord(deadline: $0)
      }
      // A bound claim means that the history is incomplete, as after a reboot of the node.
      guard record?.token == configuration.token, let claim = record?.holder, claim.podUID == nil
      else { return nil }
      holder.since = claim.since
      holder.owner = claim.owner
      return configuration.token
    }
  }

  /// Returns the lock's record if a quorum confirms it. This sidecar could not use any other, so an
  /// unknown owner must keep it neither from the wait queue nor from exiting.
  private func confirmedRecord(deadline: Duration) async throws(StoreError) -> LockRecord? {
    do throws(StoreError) {
      return try await store.inspect(key, deadline: deadline).owner?.record
    } catch {
      guard error.kind == .ownerUnknown else { throw error }
      return nil
    }
  }

  /// Whether a lock is this Pod's claim, or this sidecar or an earlier one acquired it.
  private func isOwn(_ record: LockRecord) -> Bool {
    guard let holder = record.holder else { return false }
    if holder.podUID == nil { return record.token == configuration.token }
    return holder.podUID == configuration.podUID && holder.claimID == configuration.token.publicID
  }

  private func poll(
    _ waiter: inout Waiter, _ holder: inout Holder
  ) async throws -> SidecarRuntime.PollResult<LockGrant> {
    let (result, since) = try await runtime.retrier.retry("lock could not be requested") {
      [self, holder, waiter] deadline in
      var holder = holder
      holder.since = time.unixSeconds
      let result = try await store.acquire(
        key, as: holder, ttl: timing.ttl, waiter: waiter, deadline: deadline)
      return (result, holder.since)
    }
    holder.since = since
    switch result {
    case .granted(let grant):
      try await runtime.confirmStart()
      return .acquired(didAcquire(grant, as: holder, "lock acquired"))
    case .taken(let owner):
      // A response was lost, so a release of this token may be in flight. Start over with a new
      // one.
      if !owner.isWaiting, isOwn(owner.record), await runtime.supervision.revokeAndConfirm() {
        _ = try await runtime.retrier.retry("lock could not be released") {
          try await self.release(owner.record, deadline: $0)
        }
        return .queued(retryAfter: Self.minimumInterval, isNearFront: false)
      }
      let podName = owner.record.holder?.displayName ?? "(no name)"
      let ahead = owner.position?.ahead ?? 0
      runtime.reportWaiting(
        owner.isWaiting
          ? "\(key): Pod \(podName) is first in the wait queue" : "\(key): held by Pod \(podName)",
        ahead: ahead, metadata: [owner.isWaiting ? "first" : "holder": "\(podName)"])
      // Each server orders a new waiter on its own, so send them the agreed arrival time at once.
      let hasJustJoined = waiter.arrival == nil && owner.position != nil
      waiter.arrival = owner.position?.arrival ?? waiter.arrival
      if hasJustJoined { return .queued(retryAfter: .zero, isNearFront: false) }
      guard ahead == 0, let timeLeft = owner.timeLeft, timeLeft < SidecarRuntime.pollInterval else {
        return .queued(isNearFront: ahead <= 1)
      }
      // Poll soon after a crashed holder's grant expires. Some stores report only whole seconds.
      return .queued(retryAfter: max(timeLeft, Self.minimumInterval), isNearFront: true)
    }
  }

  // MARK: - Releasing

  /// Releases the last known lock, or the webhook's claim if there was none. Failing that, looks
  /// for a lock that an earlier sidecar or an interrupted request acquired.
  private func release(deadline: Duration) async throws(StoreError) -> Bool {
    let last = status.lastToken.map { LockRecord(token: $0, holder: configuration.holder) }
    let claim = LockRecord(token: configuration.token, holder: nil)
    guard try await release(last ?? claim, deadline: deadline) else {
      return try await releaseOwnLock(deadline: deadline)
    }
    // A claim that was being taken over can be bound on some Redis servers and not on others.
    if last == nil { _ = try? await releaseOwnLock(deadline: deadline) }
    return true
  }

  private func releaseOwnLock(deadline: Duration) async throws(StoreError) -> Bool {
    guard let record = try await confirmedRecord(deadline: deadline), isOwn(record) else {
      return false
    }
    return try await release(record, deadline: deadline)
  }

  /// A claim is released without the Pod's UID. A request that arrives late then cannot free the
  /// lock of a later sidecar, which takes the claim over if a reboot has erased the history.
  private func release(_ record: LockRecord, deadline: Duration) async throws(StoreError) -> Bool {
    try await store.release(
      key, token: record.token, podUID: record.holder?.podUID, deadline: deadline)
  }
}

/// The metrics that only the lock sidecar has.
private struct LockMetrics: Sendable {
  let renewed = Counter(label: "lock_renewed_total")
  let failedRenewals = Counter(label: "lock_renewal_failures_total")
  let timeLeft = Timer(label: "lock_time_left_seconds")
  /// Created at startup, so that Prometheus sees the first loss as an increase.
  let losses = Dictionary(
    uniqueKeysWithValues: LossReason.allCases.map {
      ($0, Counter(label: "lock_lost_total", dimensions: [("reason", $0.rawValue)]))
    })
}
