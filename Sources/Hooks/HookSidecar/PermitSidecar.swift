import Coordination
import Core
import CoreMetrics
import GrantFile
import Logging
import PodContract
import ServiceKit

/// Holds one Pod's semaphore permit in the store: takes over the *claim* (the permit that the
/// webhook acquired at admission), sends heartbeats and releases it on shutdown. It publishes a
/// grant without deadlines to the supervisors.
///
/// Unlike ``LockSidecar``, it fails open. The application keeps running while the store is
/// unavailable, and is stopped (*fenced*) only if its permit was reclaimed after missed heartbeats
/// and no other is free.
///
/// ```
///           claim expired          acquired            reclaimed
///  claiming ─────────────▶ waiting ────────▶ holding ─────────────▶ reacquiring
///      │                                      ▲ │  ▲  a permit is free  │  │ none is free
///      └─────────── claim taken over ─────────┘ │  └────────────────────┘  ▼
///                                       SIGTERM ▼                       waiting
///                                            released
/// ```
final class PermitSidecar: PodSidecar {
  /// The time from the stop signal until SIGKILL for an application that lost its permit.
  private static let stopTimeout = Duration.seconds(2)
  /// Replacing a permit does not interrupt the application, so all permits share one term.
  private static let localGrant = LocalGrant(term: 0)

  private let runtime: SidecarRuntime
  private let settings: PermitSettings
  private let semaphore: Semaphore
  private let metrics = PermitMetrics()

  var status: SidecarStatus { runtime.status }
  private var store: any PermitHolderStore { semaphore.store }
  private var configuration: SidecarConfiguration { runtime.configuration }
  private var key: NamespacedKey { configuration.key }
  private var supervisors: any SupervisorLink { runtime.effects.supervisors }
  private var time: any TimeSource { runtime.time }
  private var logger: Logger { runtime.logger }

  /// Creates a sidecar, which does nothing until ``run()``. The caller must run the semaphore.
  init(
    configuration: SidecarConfiguration, settings: PermitSettings, semaphore: Semaphore,
    time: any TimeSource = SystemTime(), hedgeTime: (any TimeSource)? = nil,
    effects: SidecarEffects, logger: Logger
  ) {
    runtime = SidecarRuntime(
      .permit, configuration: configuration, store: semaphore.store, time: time,
      hedgeTime: hedgeTime ?? time, effects: effects, logger: logger)
    self.settings = settings
    self.semaphore = semaphore
  }

  func run() async throws {
    try await runtime.run(
      hold: { try await self.hold() },
      demand: { deadline in
        let counts = try await self.store.counts(self.key, deadline: deadline)
        if counts.waiting > 0 { return .awaited }
        return counts.inFlight == 0 ? .unused : .taken
      },
      release: { try await self.release(deadline: $0) })
  }

  func routes(registry: PrometheusRegistry) -> MonitorRoutes {
    runtime.routes(registry: registry)
  }

  // MARK: - Holding

  /// Acquires a permit and sends heartbeats, and starts over after a loss. Ends only by throwing.
  private func hold() async throws {
    var isApplicationRunning = supervisors.grant == Self.localGrant
    if isApplicationRunning {
      // An earlier sidecar let the application start. Assume that its permit is still held.
      runtime.restarts.increment()
      runtime.held.record(1)
      status.hold(nil, .init())
      status.openGate()
    }
    var holder = configuration.holder
    holder.claimID = configuration.token.publicID
    var resumed = try await resume(isApplicationRunning: isApplicationRunning, &holder)
    while true {
      let token =
        if let resumed { resumed } else {
          try await acquire(isApplicationRunning: isApplicationRunning, &holder)
        }
      resumed = nil
      try Task.checkCancellation()
      supervisors.publish(Self.localGrant)
      runtime.openGate()
      isApplicationRunning = true
      let overLength = try await sendHeartbeatsUntilLost(token, holder)
      metrics.lost.increment()
      logger.warning(
        "permit was reclaimed", metadata: ["overLengthSeconds": "\(overLength.inSeconds)"])
    }
  }

  /// Takes over the webhook's claim, or the permit under which the application is running. Any
  /// other permit of this Pod is released, because an earlier release of it may be in flight.
  ///
  /// - Returns: `nil` if the Pod has no permit now.
  private func resume(isApplicationRunning: Bool, _ holder: inout Holder) async throws -> Token? {
    let claim = try await runtime.retrier.retry("permit could not be read") { [self] in
      try await store.permit(key, token: configuration.token, deadline: $0)
    }
    if let recorded = claim?.holder {
      holder.since = recorded.since
      holder.owner = recorded.owner
    }
    let isUnbound = claim?.holder?.podUID == nil
    let isUsable = supervisors.history == .initial && (isUnbound || isApplicationRunning)
    if isUsable, try await takeOver(configuration.token, holder) { return configuration.token }
    let permits = try await runtime.retrier.retry("permits could not be read") { [self] in
      try await store.permits(key, deadline: $0)
    }
    let own = permits.first(where: isOwn)
    if isApplicationRunning {
      if let own, try await takeOver(own.token, own.holder ?? holder) { return own.token }
      metrics.lost.increment()
    } else if let unused = own ?? (isUnbound ? claim : nil),
      await runtime.supervision.revokeAndConfirm()
    {
      _ = try await runtime.retrier.retry("permit could not be released") { [self] in
        try await store.release(
          key, token: unused.token, podUID: unused.holder?.podUID, deadline: $0)
      }
    }
    return nil
  }

  /// Whether this sidecar, or an earlier one of this Pod, acquired the permit.
  private func isOwn(_ permit: Permit) -> Bool {
    permit.holder?.podUID == configuration.podUID
      && permit.holder?.claimID == configuration.token.publicID
  }

  /// Binds a permit to this Pod with a heartbeat. Returns `false` if the permit is lost.
  private func takeOver(_ token: Token, _ holder: Holder) async throws -> Bool {
    let (sentAt, result) = try await runtime.retrier.retry("permit could not be taken over") {
      [self] in (time.now, try await store.heartbeat(key, token: token, as: holder, deadline: $0))
    }
    guard result == .alive else { return false }
    didAcquire(token, sentAt: sentAt, "permit taken over")
    return true
  }

  private func didAcquire(_ token: Token, sentAt: Duration, _ message: Logger.Message) {
    runtime.recordAcquisition()
    status.hold(token, .init(validUntil: sentAt + store.staleAfter))
    logger.notice(message)
  }

  /// Heartbeats do not wait for a slow store, where they would crowd out all other changes of the
  /// semaphore. The store counts their failure as an outage, in which it reclaims nothing.
  ///
  /// - Returns: How long another Pod has had the reclaimed permit.
  private func sendHeartbeatsUntilLost(_ token: Token, _ holder: Holder) async throws -> Duration {
    var next = settings.nextHeartbeat(after: time.now, jitter: .random(in: -1...1))
    while true {
      try await time.sleep(until: next)
      let now = time.now
      do throws(StoreError) {
        let result = try await store.heartbeat(
          key, token: token, as: holder, deadline: now + StoreRetrier.attemptTimeout)
        if case .lost(let overLength) = result { return overLength }
        metrics.heartbeats.increment()
        status.hold(token, .init(validUntil: now + store.staleAfter))
        // The first attempt may have failed, as on a full volume.
        if supervisors.grant != Self.localGrant { supervisors.publish(Self.localGrant) }
        next = settings.nextHeartbeat(after: now, jitter: .random(in: -1...1))
      } catch {
        try Task.checkCancellation()
        metrics.failedHeartbeats.increment()
        logger.warning("heartbeat failed", metadata: ["reason": "\(error)"])
        next = settings.nextAttempt(after: time.now)
      }
    }
  }

  /// Makes the supervisors stop the application, because its permit is lost and none is free.
  private func handleLoss(_ counts: SemaphoreCounts) {
    runtime.recordNotHeld()
    logger.error(
      "permit lost, and none is free",
      metadata: ["inFlight": "\(counts.inFlight)", "length": "\(length(counts))"])
    runtime.effects.setTerminationMessage("permit of \(key) lost, and none is free")
    var ending = Self.localGrant
    ending.deadlines = .init(stop: time.now, kill: time.now + Self.stopTimeout)
    supervisors.publish(ending)
    // A grant without deadlines must not stay. Removing it works even on a full volume.
    if supervisors.grant == Self.localGrant { supervisors.revoke() }
  }

  // MARK: - Acquiring

  /// Acquires a new permit, and waits if none is free.
  private func acquire(isApplicationRunning: Bool, _ holder: inout Holder) async throws -> Token {
    holder.since = time.unixSeconds
    if isApplicationRunning, let token = try await reacquire(&holder) { return token }
    return try await runtime.waitInQueue { try await poll(&$0, &holder) }
  }

  /// Replaces the lost permit of a running application, or stops it if none is free.
  ///
  /// Bypasses the wait queue, because the application is still using the capacity.
  ///
  /// - Returns: `nil` if the supervisors are stopping the application.
  private func reacquire(_ holder: inout Holder) async throws -> Token? {
    while true {
      let sentAt = time.now
      let counts = try await runtime.retrier.retry("semaphore could not be read") { [self] in
        try await store.counts(key, deadline: $0)
      }
      switch try await tryAcquire(counts, ahead: 0, &holder, sentAt: sentAt) {
      case .granted(let token): return token
      case .exhausted(let current):
        handleLoss(current)
        return nil
      case nil: try await time.sleep(for: SidecarRuntime.pollInterval.jittered)
      }
    }
  }

  private func poll(
    _ waiter: inout Waiter, _ holder: inout Holder
  ) async throws -> SidecarRuntime.PollResult<Token> {
    let sentAt = time.now
    let (position, counts) = try await runtime.retrier.retry("semaphore could not be read") {
      [self, waiter, holder] in
      try await store.joinWaitQueue(key, waiter, as: holder, deadline: $0)
    }
    waiter.arrival = position.arrival
    var current = counts
    switch try await tryAcquire(counts, ahead: position.ahead, &holder, sentAt: sentAt) {
    case .granted(let token):
      await runtime.leaveWaitQueue(deadline: time.now + StoreRetrier.attemptTimeout)
      try await runtime.confirmStart()
      return .acquired(token)
    case .exhausted(let later): current = later
    case nil: return .queued(retryAfter: SidecarRuntime.pollInterval, isNearFront: true)
    }
    let inFlight = current.inFlight
    let total = length(current)
    runtime.reportWaiting(
      "of \(key): \(inFlight) of \(total) in use", ahead: position.ahead,
      metadata: ["inFlight": "\(inFlight)", "length": "\(total)"])
    return .queued(isNearFront: position.ahead <= 1)
  }

  /// Tries to acquire a permit, but only if `counts` shows that one may be free.
  ///
  /// Without that check, every waiter would contend for the semaphore's internal lock and delay the
  /// Pods that are running without a permit.
  ///
  /// - Returns: `nil` if the store failed.
  private func tryAcquire(
    _ counts: SemaphoreCounts, ahead: Int, _ holder: inout Holder, sentAt: Duration
  ) async throws -> Semaphore.Acquisition? {
    let free = max(counts.free, length(counts) - (counts.inFlight - counts.stale))
    guard free > ahead else { return .exhausted(counts) }
    var candidate = holder
    // The permit is held from this attempt, not from when the Pod began to wait.
    candidate.since = time.unixSeconds
    do throws(SemaphoreError) {
      // This is not hedged, because the clean-up after a failed hedge could release the permit.
      let result = try await semaphore.acquire(
        key, length: length(counts), lockTTL: settings.lockTTL, as: candidate,
        lifetime: store.staleAfter, ahead: ahead, deadline: time.now + HedgedRequest.timeout)
      if case .granted(let token) = result {
        holder = candidate
        didAcquire(token, sentAt: sentAt, "permit taken")
      }
      return result
    } catch {
      try Task.checkCancellation()
      logger.warning("permit could not be requested", metadata: ["reason": "\(error)"])
      return nil
    }
  }

  /// The number of permits. The stored value wins, so that a Pod from an older template does not
  /// undo a change by a newer Pod or by an operator.
  private func length(_ counts: SemaphoreCounts) -> Int { counts.length ?? settings.length }

  // MARK: - Releasing

  /// Releases the last known permit, or the webhook's claim if there was none. Failing that, looks
  /// for a permit that an earlier sidecar or an interrupted request acquired.
  private func release(deadline: Duration) async throws(StoreError) -> Bool {
    let token = status.lastToken ?? configuration.token
    let podUID = configuration.podUID
    // As for a lock, a claim is released without the Pod's UID, in case the request arrives late.
    let boundTo = status.lastToken == nil ? nil : podUID
    if try await store.release(key, token: token, podUID: boundTo, deadline: deadline) {
      return true
    }
    let permits = try await store.permits(key, deadline: deadline)
    guard let own = permits.first(where: isOwn) else { return false }
    return try await store.release(key, token: own.token, podUID: podUID, deadline: deadline)
  }
}

/// The metrics that only the permit sidecar has.
private struct PermitMetrics: Sendable {
  let heartbeats = Counter(label: "permit_heartbeats_total")
  let failedHeartbeats = Counter(label: "permit_heartbeat_failures_total")
  let lost = Counter(label: "permit_lost_total")
}
