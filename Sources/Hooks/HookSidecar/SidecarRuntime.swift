import Coordination
import Core
import CoreMetrics
import GrantFile
import JSON
import Logging
import NIOHTTP1
import PodContract
import ServiceKit
import ServiceLifecycle

/// What surrounds the loop of a ``PodSidecar``: shutdown, giving way, probes, polling in the wait queue and
/// the release.
///
/// The "gate" is the sidecar's startup probe. If the Pod has one, the kubelet starts the application
/// only after it succeeds.
struct SidecarRuntime: Sendable {
  /// Ends a turn before the application has started.
  private struct Withdrawn: Error {}
  /// Ends the sidecar of a Pod that may have kept data from before another Pod had the lock.
  struct Outdated: Error {}

  /// How long `/startupz/<id>?wait` holds back its response while the gate is closed. The kubelet
  /// then learns of an open gate at once instead of at its next probe.
  static let gateWait = Duration.seconds(20)
  /// How often a waiter polls. The first ones are also notified of a release, so this is about the
  /// longest time that a lock stays free if all waiters ahead leave at once.
  static let pollInterval = Duration.seconds(1)
  static let shortestPollInterval = Duration.milliseconds(50)
  /// How often a waiter polls if the store's watch is reliable. That only keeps its place in the wait queue.
  private static let watchedPollInterval = Duration.seconds(60)

  let configuration: SidecarConfiguration
  let store: any SidecarStore
  let time: any TimeSource
  let effects: SidecarEffects
  let logger: Logger
  let retrier: StoreRetrier
  let status = SidecarStatus()
  /// Counts sidecar restarts that found the application already running.
  let restarts: Counter
  /// 1 while the Pod holds its lock or permit, otherwise 0.
  let held: Gauge

  private let resource: ResourceKind
  private let acquisitions: Counter
  private let releases: Counter
  private let timesGivenWay: Counter

  init(
    _ configuration: SidecarConfiguration, store: any SidecarStore, time: any TimeSource,
    hedgeTime: any TimeSource, effects: SidecarEffects, logger: Logger
  ) {
    resource = store.resource
    self.configuration = configuration
    self.store = store
    self.time = time
    self.effects = effects
    self.logger = logger
    retrier = StoreRetrier(time: time, hedgeTime: hedgeTime, logger: logger)
    restarts = Counter(label: "\(resource)_sidecar_crashes_total")
    held = Gauge(label: "\(resource)_held")
    acquisitions = Counter(label: "\(resource)_acquired_total")
    releases = Counter(label: "\(resource)_released_total")
    timesGivenWay = Counter(label: "\(resource)_given_up_total")
  }

  var supervision: Supervision { Supervision(supervisors: effects.supervisors, time: time) }

  // MARK: - Holding

  /// Runs `hold` until graceful shutdown has begun and the applications have exited. Then releases,
  /// unless an application may still be running.
  ///
  /// The kubelet stops a native sidecar after the applications, but an ordinary container together
  /// with them. This order is safe for both.
  ///
  /// - Parameter hold: Acquires and renews the lock or permit until it is cancelled.
  /// - Throws: `ExitWithCode` if the Pod is outdated.
  func run(hold: @escaping @Sendable () async throws -> Void) async throws {
    held.record(0)
    // A copy of a guarded Pod has its sidecar, but the webhook has not seen it.
    if let guarded = effects.readPodInfo(.guarded), guarded != "true",
      effects.supervisors.grant == nil
    {
      logger.warning(
        "the \(resource) is not requested, because the Pod lacks the hook's annotations")
      try? await gracefulShutdown()
      return status.beginShutdown()
    }
    if effects.supervisors.isOutdated {
      // The kubelet would report a postStart hook that finds its container gone.
      try? await time.sleep(for: Self.pollInterval * 2)
      try await exitAsOutdated()
    }
    let turns: @Sendable () async throws -> Void = {
      // Outside Kubernetes, nobody can tell that the application is failing.
      guard effects.readPodInfo(.condition) != nil else { return try await hold() }
      try await waitWhileDeferred()
      try await takeTurns(hold)
    }
    let orderedTurns: @Sendable () async throws -> Void = {
      if configuration.prerequisiteDirectories.isEmpty { return try await turns() }
      try await supervision.run(turns) { mayRelease in
        if mayRelease { await release() } else { recordNotHeld() }
        let reason = "another hook's lock or permit"
        reportWaiting("after \(reason)", ahead: 0, metadata: ["after": "\(reason)"])
      }
    }
    let initTurns =
      configuration.isInitOnly ? InitTurns(supervisors: effects.supervisors, time: time) : nil
    do {
      try await withThrowingTaskGroup(of: Void.self) { group in
        group.addTask {
          guard let initTurns else { return try await orderedTurns() }
          try await initTurns.run(orderedTurns) { await revokeAndRelease() }
        }
        group.addTask {
          try await gracefulShutdown()
          status.beginShutdown()
          try await supervision.waitForApplications(until: time.now + configuration.shutdownTimeout)
        }
        defer { group.cancelAll() }
        try await group.next()
      }
    } catch is CancellationError {
    } catch is Outdated {
      try await exitAsOutdated()
    }
    if initTurns?.hasTurn == false { return }
    guard await supervision.prepareForFinalRelease() else {
      return logger.warning("\(resource) not released, because an application may still be running")
    }
    await release()
  }

  /// Leaves the wait queue, and tells the webhook and the user through the container's status.
  private func exitAsOutdated() async throws -> Never {
    effects.supervisors.markOutdated()
    let reason =
      "outdated: another Pod may have had the lock \(configuration.key) since this one ran, so what it has "
      + "prepared can be old; the Pod must be replaced"
    logger.error("Pod is outdated, because another may have had the lock since it ran")
    _ = status.setWaitReason(reason)
    effects.setTerminationMessage(reason)
    status.beginShutdown()
    await revokeAndRelease()
    throw ExitWithCode(RunRecord.outdatedExitCode)
  }

  /// Waits until the webhook has found that the workload's other Pods leave room for this one.
  private func waitWhileDeferred() async throws {
    while effects.readPodInfo(.condition) == PodCondition.deferred.rawValue,
      effects.supervisors.grant == nil
    {
      let reason = "the workload's other Pods"
      reportWaiting("after \(reason)", ahead: 0, metadata: ["after": "\(reason)"])
      try await time.sleep(for: Self.pollInterval / 4)
    }
  }

  /// Runs `hold`, but gives way to another Pod whenever the application cannot run, and for good once
  /// it has ended or the Pod is past its deletion deadline. Ends only by throwing.
  private func takeTurns(_ hold: @escaping @Sendable () async throws -> Void) async throws {
    let detector = FailureDetector(
      configuration: configuration, effects: effects, status: status, time: time, logger: logger,
      readQueue: { [store] in try await store.demand(deadline: $0) })
    var backoff = FailureDetector.backoff
    // A sidecar can restart in a Pod that has finished.
    if detector.mustWithdraw { try await waitWhileWithdrawn() }
    while true {
      let failure = try await withThrowingTaskGroup(of: FailureDetector.Failure.self) { group in
        defer { group.cancelAll() }
        group.addTask {
          do { try await hold() } catch is Withdrawn { return .withdrawn }
          throw CancellationError()
        }
        group.addTask { try await detector.waitForFailure() }
        if configuration.hasUnguardedContainers {
          group.addTask { try await detector.waitForEnd() }
        }
        return try await group.next()
      }
      try Task.checkCancellation()
      let turn: Duration
      switch failure {
      case .cannotRun(let duration): turn = duration
      case .withdrawn:
        try await waitWhileWithdrawn()
        continue
      case .overdue:
        logger.warning("stopping, because the Pod is past its deletion deadline")
        return try await retire()
      case .ended, nil:
        // A container can still restart before the kubelet stops it.
        if effects.supervisors.hasRunningApplication { continue }
        return try await retire()
      }
      // An application can start while the renewals end.
      if detector.mustWithdraw {
        try await waitWhileWithdrawn()
        continue
      }
      guard effects.supervisors.runsOnlyHelpers else { continue }
      if turn >= FailureDetector.backoffResetTime { backoff.reset() }
      let pause = backoff.next()
      timesGivenWay.increment()
      logger.warning("giving way to a waiting Pod, because the application cannot run")
      await stopAndRelease()
      reportWaiting(
        "in \(pause.text), after giving way", ahead: 0, metadata: ["pause": "\(pause.text)"])
      try await detector.pause(for: pause)
    }
  }

  /// Call this after an acquisition, and before the grant is published.
  ///
  /// - Throws: An error that ``run(hold:)`` handles, if the application must not start.
  func confirmStart() async throws {
    if try await isWithdrawn() { throw Withdrawn() }
  }

  /// The notice comes before the kubelet shows the label, and the label outlasts the notice. If the store
  /// cannot tell, the application must not start either.
  private func isWithdrawn() async throws -> Bool {
    guard let label = effects.readPodInfo(.condition) else { return false }
    if PodCondition(rawValue: label)?.forbidsStart == true { return true }
    guard configuration.isWithdrawable else { return false }
    let notice = Notice(.stranded, key: configuration.key, subject: configuration.podUID)
    let isPosted = try await retrier.retry(
      "the webhook's notices could not be read", until: time.now + HedgedRequest.timeout
    ) { try await effects.notices?.isPosted(notice, deadline: $0) == true }
    return isPosted ?? true
  }

  private func waitWhileWithdrawn() async throws {
    reportWaiting("in its next turn", ahead: 0, metadata: ["after": "its next turn"])
    await stopAndRelease()
    repeat { try await time.sleep(for: Self.pollInterval) } while try await isWithdrawn()
  }

  /// Stops holding for good. Ends only by throwing.
  private func retire() async throws {
    await stopAndRelease()
    while true { try await time.sleep(for: .seconds(3600)) }
  }

  /// Stops the applications that the kubelet leaves running, and releases. They get their grace period, as far
  /// as the last renewal covers it.
  private func stopAndRelease() async {
    if effects.supervisors.hasRunningApplication {
      let graceEnd = time.now + configuration.shutdownTimeout
      let validUntil = status.grant(at: time.now)?.validUntil ?? graceEnd
      await supervision.stopApplications(killingAt: min(graceEnd, validUntil))
    }
    await revokeAndRelease()
  }

  /// Updates the metrics and clears the termination message that was set while waiting.
  func recordAcquisition() {
    acquisitions.increment()
    held.record(1)
    if status.waitReason != nil { effects.setTerminationMessage("") }
  }

  /// Makes the probes and the metrics report that nothing is held.
  func recordNotHeld() {
    status.clear()
    held.record(0)
  }

  /// Lets the startup probe succeed, so that the kubelet starts the next container. Call this after
  /// the grant is published, or that container's supervisor would have to wait.
  func openGate() {
    if !status.isGateOpen {
      status.openGate()
      logger.notice("gate opened")
    }
    effects.didStart()
  }

  private func revokeAndRelease() async {
    if await supervision.revokeAndConfirm() { await release() } else { recordNotHeld() }
  }

  /// Leaves the wait queue and releases, until the store responds or the grace period ends.
  ///
  /// Do not call this from a cancelled task, which cannot reach the store.
  private func release() async {
    let wasHeld = status.grant(at: time.now) != nil
    recordNotHeld()
    let end = time.now + configuration.shutdownTimeout
    if status.waitReason != nil {
      await retrier.leaveWaitQueue(of: store.backend, configuration.key, waiter, until: end)
    }
    let wasReleased = try? await retrier.retry(
      "\(resource) could not be released", until: end, pause: .milliseconds(100), releaseOnce)
    if wasReleased == true {
      releases.increment()
      logger.notice("\(resource) released")
    } else if wasReleased == false, wasHeld {
      logger.notice("\(resource) was gone before it was released")
    }
  }

  /// Releases the last known grant, or the webhook's claim if there was none. Failing that, looks for a grant
  /// that an earlier sidecar or an interrupted request acquired.
  ///
  /// A claim is released without the Pod's UID. A request that arrives late then cannot free the grant of a
  /// later sidecar, which takes the claim over if a reboot has erased the history.
  private func releaseOnce(deadline: Duration) async throws(StoreError) -> Bool {
    func releaseOther() async throws(StoreError) -> Bool {
      let own = try await store.ownGrant(of: configuration, expecting: nil, deadline: deadline)
      guard let own else { return false }
      return try await store.release(own.token, podUID: own.holder?.podUID, deadline: deadline)
    }
    let last = status.lastToken
    let podUID = last == nil ? nil : configuration.podUID
    guard try await store.release(last ?? configuration.token, podUID: podUID, deadline: deadline)
    else { return try await releaseOther() }
    // A claim that was being taken over can be bound on some Redis servers and not on others.
    if last == nil { _ = try? await releaseOther() }
    return true
  }

  // MARK: - Wait queue

  private var waiter: Waiter { Waiter(id: configuration.token.publicID) }

  /// Calls `poll` until it acquires the lock or permit.
  ///
  /// If they must poll anyway, only waiters near the front subscribe to notifications, because each
  /// subscription needs a connection.
  func waitInQueue(_ poll: (inout Waiter) async throws -> SidecarAcquisition) async throws
    -> HeldGrant
  {
    var waiter = waiter
    let store = store.backend
    let interval = store.hasReliableWatch ? Self.watchedPollInterval : Self.pollInterval
    while true {
      try await leaveWaitQueueIfTerminating()
      let result = try await poll(&waiter)
      if case .granted(let grant) = result { return grant }
      guard case .refused(let refusal) = result, !refusal.isNearFront, !store.hasReliableWatch
      else { break }
      try await time.sleep(for: (refusal.retryAfter ?? interval).jittered)
    }
    let wakeup = WakeupSignal()
    return try await withThrowingTaskGroup(of: Void.self) { group in
      defer { group.cancelAll() }
      group.addTask { [waiter] in
        await store.watchWaitQueue(configuration.key, waiter) { wakeup.signal() }
      }
      while true {
        wakeup.reset()
        try await leaveWaitQueueIfTerminating()
        let timeout: Duration
        switch try await poll(&waiter) {
        case .granted(let grant): return grant
        case .outdated: throw Outdated()
        case .refused(let refusal): timeout = (refusal.retryAfter ?? interval).jittered
        case .undecided(let delay, _): timeout = delay.jittered
        }
        let end = time.now + timeout
        try await wakeup.wait(timeout: timeout, time: time)
        waiter.wasWoken = time.now < end ? true : nil
      }
    }
  }

  /// Publishes why the sidecar is waiting, to the startup probe and the termination message.
  /// Logs only when the reason changes.
  func reportWaiting(_ detail: String, ahead: Int, metadata: Logger.Metadata) {
    let reason =
      "\(waitingMessage) \(detail)" + (ahead > 0 ? ", \(ahead) ahead in the wait queue" : "")
    guard status.setWaitReason(reason) else { return }
    effects.setTerminationMessage(reason)
    logger.notice("\(waitingMessage)", metadata: metadata.merging(["ahead": "\(ahead)"]) { $1 })
  }

  /// Keeps a terminating Pod from starting an application during a slow preStop hook, or while
  /// another application is still stopping. In such a Pod this ends only by cancellation.
  private func leaveWaitQueueIfTerminating() async throws {
    guard status.isShuttingDown || effects.supervisors.isTerminating else { return }
    logger.notice("leaving the wait queue, because the Pod is terminating")
    await retrier.leaveWaitQueue(of: store.backend, configuration.key, waiter)
    while true { try await time.sleep(for: .seconds(3600)) }
  }

  private var waitingMessage: String {
    resource == .lock ? "waiting for the lock" : "waiting for a permit"
  }

  // MARK: - Routes

  /// The startup probe, the readiness probe, `/lock` and `/metrics`.
  ///
  /// Probe paths contain the token's public ID, so that the sidecar never responds to a probe that
  /// was meant for another Pod at the same address.
  func routes(registry: PrometheusRegistry) -> MonitorRoutes {
    let id = configuration.token.publicID
    var routes = MonitorRoutes()
    routes.add("/startupz/\(id)") { request in
      if request.query == "wait" { await waitForGate() }
      guard status.grant(at: time.now) != nil else {
        return Self.unavailable(status.waitReason ?? waitingMessage)
      }
      return status.isGateOpen
        ? .text("open")
        : Self.unavailable("the \(resource) is held; the application starts shortly")
    }
    let readiness = ReadinessCheck(
      status: status, supervisors: effects.supervisors, store: store, time: time)
    // The query names the containers whose applications must run.
    routes.add("/held/\(id)") { request in
      let containers = (request.query ?? "").split(separator: ",").map(String.init)
      let isRunning = containers.isEmpty ? true : await readiness.areRunning(containers)
      guard status.grant(at: time.now) != nil else {
        return Self.unavailable(status.waitReason ?? "the \(resource) is not held")
      }
      return isRunning
        ? .text("held")
        : Self.unavailable("the \(resource) is held, but the application does not run")
    }
    routes.add("/connected/\(id)") { _ in
      await readiness.canReachStore()
        ? .text("connected") : Self.unavailable("the store cannot be reached")
    }
    routes.add("/lock") { _ in .json(statusJSON()) }
    routes.addMetrics(registry, readiness: nil)
    return routes
  }

  private func waitForGate() async {
    await withTaskGroup(of: Void.self) { group in
      group.addTask { try? await status.waitForGate() }
      group.addTask { try? await time.sleep(for: Self.gateWait) }
      await group.next()
      group.cancelAll()
    }
  }

  private static func unavailable(_ reason: String) -> MonitorResponse {
    .text(reason, status: .serviceUnavailable)
  }

  /// The body of `GET /lock`.
  private func statusJSON() -> [UInt8] {
    let now = time.now
    let grant = status.grant(at: now)
    var writer = JSONWriter(reserving: 128)
    writer.object { lock in
      lock.field("key", configuration.key.description)
      lock.field("held", grant != nil)
      lock.key("fencingToken")
      if let fencingToken = grant?.fencingToken { lock.integer(fencingToken) } else { lock.null() }
      lock.key("expiresAt")
      if let validUntil = grant?.validUntil {
        let expiry = time.unixMilliseconds + Int((validUntil - now).inMilliseconds)
        lock.string(RFC3339Timestamp.text(unixMilliseconds: expiry))
      } else {
        lock.null()
      }
    }
    return writer.bytes
  }
}
