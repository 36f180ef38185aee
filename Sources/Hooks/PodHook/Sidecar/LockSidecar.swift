package import Coordination
import CoreMetrics
import GrantFile
package import Logging
import Metrics
package import ServiceKit

/// Holds one Pod's lock in the store: takes over the *claim* (the lock that the webhook acquired at
/// admission), renews it and releases it on shutdown.
///
/// It fails closed: a lock that cannot be renewed in time counts as lost, and the ``Fence`` stops
/// the application. With the `supervisor` fence, it publishes each renewal to the supervisors, which
/// start and stop the application on their own. With the other fences, the *gate* is the startup
/// probe that holds back the application, and a *start record* in the store and a *marker* file in
/// the Pod tell a restarted sidecar that the gate was opened.
///
/// ```
///           held by another          acquired          renewal refused or too late
///  claiming ───────────────▶ waiting ────────▶ holding ───────────────────────────▶ lost
///      │                                        ▲  │ SIGTERM                         │
///      └──────────── claim taken over ──────────┘  ▼                  restart-all: exit 42
///                                               released           otherwise: claiming again
/// ```
package final class LockSidecar: PodSidecar {
  /// How often the first waiter polls. It is also notified when the lock is released.
  private static let firstWaiterInterval = Duration.milliseconds(500)
  /// How often the other waiters poll. This is about the longest time that the lock stays free if
  /// all waiters ahead leave at once.
  private static let waiterInterval = Duration.seconds(1)
  private static let minimumInterval = Duration.milliseconds(50)

  private let runtime: SidecarRuntime
  private let timing: LockTiming
  private let store: any LockStore
  private let metrics = LockMetrics()
  /// Returns Unix time in seconds.
  private let wallClock: @Sendable () -> Int

  var status: SidecarStatus { runtime.status }
  private var configuration: SidecarConfiguration { runtime.configuration }
  private var key: NamespacedKey { configuration.key }
  private var podUID: String { configuration.podUID }
  private var marker: (any StartMarker)? { runtime.effects.marker }
  private var supervisors: (any SupervisorLink)? { runtime.effects.supervisors }
  private var usesStartRecord: Bool { configuration.usesNativeSidecar && supervisors == nil }
  private var time: any MonotonicTime { runtime.time }
  private var logger: Logger { runtime.logger }

  package init(
    configuration: SidecarConfiguration, timing: LockTiming, store: any LockStore,
    time: any MonotonicTime = SystemTime(),
    wallClock: @escaping @Sendable () -> Int = { WallClock.now.seconds },
    effects: SidecarEffects, logger: Logger
  ) {
    let key = configuration.key
    let waitQueue = SidecarRuntime.WaitQueue(
      watch: { await store.watchWaitQueue(key, $0, onWakeup: $1) },
      leave: { try await store.leaveWaitQueue(key, $0, deadline: $1) })
    runtime = SidecarRuntime(
      .lock, configuration: configuration, waitQueue: waitQueue, time: time, effects: effects,
      logger: logger)
    self.timing = timing
    self.store = store
    self.wallClock = wallClock
  }

  package func run() async throws {
    try await runtime.run(hold: { try await self.hold() }, release: { await self.release() })
  }

  private func release() async {
    guard await runtime.release({ try await release(deadline: $0) }) else { return }
    // Keep the marker. If only this container was stopped, for example for an image update, the
    // application is still running without the lock, and the next sidecar must stop it.
    if marker?.read() != nil { marker?.write(giveUpAt: time.now) }
  }

  package func routes(
    registry: PrometheusRegistry, wallClock: @escaping @Sendable () -> (seconds: Int, ms: Int)
  ) -> MonitorRoutes {
    runtime.routes(registry: registry, wallClock: wallClock)
  }

  /// Triggers the fence if there is one. Otherwise the restarted sidecar resumes the lock.
  package func abort(_ service: String, _ error: any Error) {
    let isGateOpen = status.isGateOpen
    status.clear()
    logger.critical("service stopped", metadata: ["service": "\(service)", "reason": "\(error)"])
    guard configuration.exitRestartsPod, isGateOpen else { return runtime.effects.exit(1) }
    marker?.erase()
    runtime.effects.exit(Fence.exitCode)
  }

  // MARK: - Holding

  /// Acquires and renews the lock, and starts over after a loss. Ends only by throwing.
  private func hold() async throws {
    var (token, holder) = (configuration.token, configuration.holder)
    var resumed = try await recover(&token, &holder)
    var isApplicationRunning = resumed != nil
    while true {
      let lease = if let resumed { resumed } else { try await acquire(token, &holder) }
      resumed = nil
      token = lease.token
      if configuration.usesNativeSidecar, !status.isGateOpen {
        guard try await openGate(lease) else {
          if isApplicationRunning { try handleLoss(.expiring) }
          isApplicationRunning = false
          continue
        }
        isApplicationRunning = true
      }
      runtime.effects.didStart()
      try handleLoss(try await renewUntilLost(lease, holder))
    }
  }

  /// Records in the store that the application is starting, and then lets it start.
  ///
  /// - Returns: `false` if the lock was lost first.
  private func openGate(_ lease: LockGrant) async throws -> Bool {
    let giveUpAt = timing.giveUpTime(lease)
    if usesStartRecord {
      let isRecorded = try await runtime.retrier.retry(
        "application start could not be recorded", until: giveUpAt
      ) { try await store.writeStartRecord(key, token: lease.token, podUID: podUID, deadline: $0) }
      guard isRecorded == true, time.now < giveUpAt else {
        status.clear()
        return false
      }
    }
    runtime.openGate(giveUpAt: giveUpAt)
    return true
  }

  private func renewUntilLost(_ first: LockGrant, _ holder: Holder) async throws -> LossReason {
    var lease = first
    var next = timing.nextRenewal(of: lease, after: time.now, jitter: .random(in: -1...1))
    while true {
      let giveUpAt = timing.giveUpTime(lease)
      try await time.sleep(until: min(next, giveUpAt))
      let now = time.now
      if now >= giveUpAt { return .expiring }
      do throws(StoreError) {
        let heldLease = LockGrant.Reference(
          token: lease.token, fencingToken: lease.fencingToken,
          hasStartRecord: usesStartRecord)
        let result = try await store.extend(
          key, heldLease, as: holder, ttl: timing.ttl,
          deadline: timing.attemptDeadline(for: lease, start: now))
        guard case .extended(let renewed) = result else { return .taken }
        metrics.renewed.increment()
        metrics.timeLeft.record(duration: lease.validUntil - now)
        lease = renewed
        publish(lease)
        next = timing.nextRenewal(of: lease, after: now, jitter: .random(in: -1...1))
      } catch {
        try Task.checkCancellation()
        metrics.failedRenewals.increment()
        logger.warning("lock could not be renewed", metadata: ["reason": "\(error)"])
        next = timing.nextAttempt(for: lease, start: now, failedAt: time.now)
      }
    }
  }

  private func didAcquire(_ lease: LockGrant, _ message: Logger.Message) -> LockGrant {
    runtime.recordAcquisition()
    logger.notice(message, metadata: ["fencingToken": "\(lease.fencingToken)"])
    publish(lease)
    return lease
  }

  /// Makes a new or renewed lease visible to the supervisors, the probes and a restarted sidecar.
  private func publish(_ lease: LockGrant) {
    let giveUpAt = timing.giveUpTime(lease)
    status.hold(
      lease.token,
      .init(fencingToken: lease.fencingToken, validUntil: lease.validUntil, giveUpAt: giveUpAt))
    // This starts the application, which may read `/lock` at once.
    supervisors?.publish(timing.localGrant(lease))
    if status.isGateOpen { marker?.write(giveUpAt: giveUpAt) }
  }

  /// Reports the loss and, with the `restart-all` fence, exits.
  private func handleLoss(_ reason: LossReason) throws {
    runtime.recordNotHeld()
    metrics.losses[reason]?.increment()
    marker?.erase()
    // An expiring lease stays, so that the application can use the margin to stop.
    if reason == .taken { supervisors?.revoke() }
    logger.error("lock lost", metadata: ["reason": "\(reason.rawValue)"])
    runtime.effects.setTerminationMessage("lock \(key) lost: \(reason.message)")
    if configuration.exitRestartsPod { try runtime.fence() }
  }

  // MARK: - Recovering after a restart

  /// Detects whether an earlier sidecar of this Pod let the application start, and resumes its
  /// lock.
  ///
  /// Updates `token` and `holder` from the store's record if that belongs to this Pod.
  ///
  /// - Returns: The resumed lease, or `nil` if there is none to resume.
  private func recover(_ token: inout Token, _ holder: inout Holder) async throws -> LockGrant? {
    // No other Pod can acquire the previous sidecar's lock before this instant.
    let giveUpAt =
      configuration.usesNativeSidecar ? supervisors?.lease?.deadlines?.stop ?? marker?.read() : nil
    let snapshot = try await runtime.retrier.retry("lock could not be read", until: giveUpAt) {
      try await store.inspect(key, podUID: podUID, deadline: $0)
    }
    if let snapshot {
      if let record = snapshot.owner?.record,
        record.holder?.podUID == podUID || record.token == token
      {
        token = record.token
        holder.since = record.holder?.since ?? holder.since
        holder.owner = record.holder?.owner
      }
      guard configuration.usesNativeSidecar, snapshot.hasStartRecord || giveUpAt != nil else {
        return nil
      }
      runtime.restarts.increment()
      let result = try await runtime.retrier.retry("lock could not be resumed", until: giveUpAt) {
        try await store.extend(
          key, .init(token: token, hasStartRecord: usesStartRecord), as: holder,
          ttl: timing.ttl, deadline: $0)
      }
      if case .extended(let lease) = result { return didAcquire(lease, "lock resumed") }
      if case .notHeld = result { supervisors?.revoke() }
    }
    // The application ran without the lock, so it must stop before the lock is acquired again.
    // Errors are ignored: a leftover record only causes one more restart.
    if usesStartRecord {
      try? await store.deleteStartRecord(key, podUID: podUID, deadline: time.now + .seconds(1))
    }
    try handleLoss(.absent)
    return nil
  }

  // MARK: - Acquiring

  /// Takes over the claim. If that fails, waits in the wait queue for the lock.
  private func acquire(_ token: Token, _ holder: inout Holder) async throws -> LockGrant {
    if case .extended(let lease) = try await takeOver(token, holder) {
      return didAcquire(lease, "lock taken over")
    }
    return try await runtime.waitInQueue { try await poll(&$0, &holder) }
  }

  private func takeOver(_ token: Token, _ holder: Holder) async throws -> LockExtension {
    try await runtime.retrier.retry("claim could not be taken over") {
      try await store.extend(
        key, .init(token: token), as: holder, ttl: timing.ttl, deadline: $0)
    }
  }

  private func poll(
    _ waiter: inout Waiter, _ holder: inout Holder
  ) async throws -> SidecarRuntime.PollResult<LockGrant> {
    let result = try await runtime.retrier.retry("lock could not be requested") {
      holder.since = wallClock()
      return try await store.acquire(key, as: holder, ttl: timing.ttl, waiter: waiter, deadline: $0)
    }
    switch result {
    case .granted(let lease): return .acquired(didAcquire(lease, "lock acquired"))
    case .taken(let owner):
      // If this Pod is the holder, an earlier attempt succeeded but its response was lost.
      if !owner.isWaiting, owner.record.holder?.podUID == holder.podUID,
        case .extended(let lease) = try await takeOver(owner.record.token, holder)
      {
        return .acquired(didAcquire(lease, "lock acquired"))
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
      guard ahead == 0 else {
        return .queued(retryAfter: Self.waiterInterval, isNearFront: ahead == 1)
      }
      // Poll soon after a crashed holder's lease expires. Some stores report only whole seconds.
      let untilExpiry = max(owner.timeLeft ?? Self.firstWaiterInterval, Self.minimumInterval)
      return .queued(retryAfter: min(Self.firstWaiterInterval, untilExpiry), isNearFront: true)
    }
  }

  // MARK: - Releasing

  /// Releases the lock. A sidecar that never held it releases the webhook's claim, or else the lock
  /// that an earlier sidecar of this Pod acquired.
  private func release(deadline: Duration) async throws(StoreError) -> Bool {
    if let token = status.lastToken { return try await release(token, deadline: deadline) }
    if try await release(configuration.token, deadline: deadline) { return true }
    let owner = try await store.inspect(key, podUID: podUID, deadline: deadline).owner
    guard let record = owner?.record, record.holder?.podUID == podUID else { return false }
    return try await release(record.token, deadline: deadline)
  }

  private func release(_ token: Token, deadline: Duration) async throws(StoreError) -> Bool {
    guard timing.releaseDelay > .zero else {
      return try await store.release(key, token: token, podUID: podUID, deadline: deadline)
    }
    let result = try await store.extend(
      key, .init(token: token), as: configuration.holder,
      ttl: min(timing.releaseDelay, timing.expiration), deadline: deadline)
    try await store.deleteStartRecord(key, podUID: podUID, deadline: deadline)
    if case .extended = result { return true }
    return false
  }
}

/// Why a lock was lost. The raw value is the `reason` label of `lock_lost_total`.
enum LossReason: String, CaseIterable, Sendable {
  /// The lease was about to expire and could not be renewed.
  case expiring
  /// The store reported that the lock is gone or has another holder.
  case taken
  /// The application kept running while the sidecar was down for longer than the lease.
  case absent

  fileprivate var message: String {
    switch self {
    case .expiring: "it could not be renewed in time"
    case .taken: "the store reports that it has expired, was released or has another holder"
    case .absent: "the sidecar was down for longer than its lease"
    }
  }
}

/// The metrics that only the lock sidecar has.
private struct LockMetrics: Sendable {
  let renewed = Counter(label: "lock_renewed_total")
  let failedRenewals = Counter(label: "lock_renewal_failures_total")
  let timeLeft = Timer(label: "lock_lease_left_seconds")
  /// Created at startup, so that Prometheus sees the first loss as an increase.
  let losses = Dictionary(
    uniqueKeysWithValues: LossReason.allCases.map {
      ($0, Counter(label: "lock_lost_total", dimensions: [("reason", $0.rawValue)]))
    })
}
