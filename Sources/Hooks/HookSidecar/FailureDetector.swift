import Coordination
import Core
import Logging
import PodContract

/// Decides when a holder passes its lock or permit to a Pod that wants it.
///
/// The supervisors show that only helper containers run, but not why: an image may just be slow to arrive. The
/// webhook sees the reason in Kubernetes. It labels a Pod whose status shows a failure, and posts a
/// `Notice` if the kubelet is down and could not pass a label on.
struct FailureDetector: Sendable {
  /// What other Pods want of the lock or semaphore.
  enum Demand {
    /// A Pod is in the wait queue, or was refused.
    case awaited
    /// A Pod holds the lock or a permit, and nobody waits.
    case taken
    case unused
  }

  /// Why the Pod must stop holding.
  enum Failure {
    /// Its application cannot run, and it has been the holder for this long.
    case cannotRun(turn: Duration)
    /// Its kubelet should have stopped it by now.
    case overdue
    /// It has just acquired, but has given way in the queue.
    case withdrawn
    /// It is terminating, and its guarded containers have stopped.
    case ended
  }

  /// How long only helper containers must have run. The kubelet's second restart delay is 10 s.
  static let failureTimeout = Duration.seconds(15)
  /// How long a Pod that has given way stays out of the wait queue.
  static let backoff = Backoff(.seconds(30) ... .seconds(300))
  /// The backoff starts over after a turn that lasted this long, like the kubelet's.
  static let backoffResetTime = Duration.seconds(600)
  private static let interval = Duration.seconds(1)
  /// How often ``waitForEnd()`` looks while an application runs, and otherwise. These delays are part of a handover.
  private static let runningInterval = Duration.milliseconds(500)
  private static let endingInterval = Duration.milliseconds(100)
  /// How often a withdrawn Pod looks for the end of its application. The kubelet needs longer to restart that.
  private static let lastRunInterval = Duration.milliseconds(25)
  /// How often a Pod looks that pauses, or that has run under a permit for the failure timeout.
  private static let slowInterval = Duration.seconds(5)
  /// How often notices are read, and how often by a holder under which nothing runs.
  private static let noticeInterval = Duration.seconds(15)
  private static let idleNoticeInterval = Duration.seconds(3)

  let configuration: SidecarConfiguration
  let effects: SidecarEffects
  let status: SidecarStatus
  let time: any TimeSource
  let logger: Logger
  /// Reads the holders and the wait queue, which does not have the refused Pods.
  let readQueue: @Sendable (_ deadline: Duration) async throws -> Demand
  /// Whether the Pod has given way for lack of a kubelet, and nothing has run since. The webhook can
  /// forget a Pod that has been deleted since then.
  private let wasStranded = Observed(false)
  private let hasReportedFailure = Observed(false)

  /// The Pod's condition, as its kubelet shows it.
  var label: PodCondition? { effects.readPodInfo(.condition).flatMap(PodCondition.init) }

  private var isStartForbidden: Bool { label?.forbidsStart == true }

  /// Whether the Pod may start nothing, and no application keeps it from releasing.
  var mustWithdraw: Bool { isStartForbidden && effects.supervisors.runsOnlyHelpers }

  /// Returns when the Pod should give way.
  func waitForFailure() async throws -> Failure {
    var heldSince = time.now
    var idleSince = time.now
    var noticesReadAt = time.now
    var steadySince = time.now
    var isOverdue = false
    while true {
      let wasSteady = !isOverdue && time.now - steadySince >= Self.failureTimeout
      let untilRead = max(noticesReadAt + Self.noticeInterval - time.now, Self.interval)
      let grant = status.grant(at: time.now)
      if grant != nil, isStartForbidden, effects.supervisors.hasRunningApplication {
        // A Pod that is never Ready stays in its last run.
        let isRecent = time.now - heldSince < Self.backoffResetTime
        try await time.sleep(for: isRecent ? Self.lastRunInterval : Self.runningInterval)
      } else if wasSteady, grant == nil || grant?.giveUpAt != nil {
        // A lock is renewed every few seconds, and the process is awake then anyway.
        try await waitForGrant(after: grant, timeout: untilRead)
        if grant == nil { heldSince = time.now }
      } else {
        try await time.sleep(for: wasSteady ? min(Self.slowInterval, untilRead) : Self.interval)
      }
      let now = time.now
      let isHeld = status.grant(at: now) != nil
      if !isHeld { heldSince = now }
      let isRunning = !effects.supervisors.runsOnlyHelpers
      if isRunning { wasStranded.update { $0 = false } }
      if !isOverdue, mustWithdraw { return .cannotRun(turn: now - heldSince) }
      if isHeld, !isRunning { steadySince = now }
      // After a long sleep, the application may have stopped only just now.
      if !isHeld || isRunning || wasSteady { idleSince = now }
      let isIdle = now - idleSince >= Self.failureTimeout
      var isStranded = wasStranded.current
      if let report = effects.notices?.lastReport {
        if report.isPosted[.overdue] == true { isOverdue = true }
        if !isIdle || report.isPosted[.stranded] == false {
          // A store that reports notices also refuses an overdue waiter, which can learn that late.
          noticesReadAt = isHeld ? max(noticesReadAt, report.time) : now
        }
      }
      if now - noticesReadAt >= (isIdle ? Self.idleNoticeInterval : Self.noticeInterval) {
        noticesReadAt = now
        if !isOverdue { isOverdue = await isPosted(.overdue) }
        if isIdle, !isStranded { isStranded = await isPosted(.stranded) }
      }
      let cannotRun = isIdle && (isStranded || label == .failing)
      // A permit that the store may have reclaimed still counts as held.
      if isOverdue, now >= status.grant(at: now)?.validUntil ?? now { return .overdue }
      guard isOverdue || cannotRun, await demand() == .awaited else { continue }
      if isOverdue { return .overdue }
      guard effects.supervisors.runsOnlyHelpers else { continue }
      wasStranded.update { [isStranded] in $0 = isStranded }
      return .cannotRun(turn: now - heldSince)
    }
  }

  /// Returns when the guarded containers have ended for good. A native sidecar gets its stop signal only after all
  /// other containers have ended, and those may take long or never do.
  func waitForEnd() async throws -> Failure {
    while true {
      if status.grant(at: time.now) == nil {
        try await status.waitForGrant(validAt: time.now, after: nil)
      }
      let supervisors = effects.supervisors
      let isTerminating = supervisors.isTerminating
      let isIdle = supervisors.runsOnlyHelpers
      if isTerminating, !supervisors.hasRunningApplication { return .ended }
      if isIdle, isStartForbidden { return .cannotRun(turn: .zero) }
      try await time.sleep(
        for: isIdle || isTerminating ? Self.endingInterval : Self.runningInterval)
    }
  }

  private func waitForGrant(after last: SidecarStatus.Grant?, timeout: Duration) async throws {
    let now = time.now
    try? await time.withDeadline(now + timeout) {
      try await status.waitForGrant(validAt: now, after: last)
    }
    try Task.checkCancellation()
  }

  /// Waits after giving way. Returns early if the key is unused, as when the waiter was dead, and
  /// late if no container could start.
  func pause(for duration: Duration) async throws {
    let end = time.now + duration
    while true {
      let next = time.now + Self.slowInterval
      try await time.sleep(until: time.now < end ? min(end, next) : next)
      let canStart = effects.supervisors.hasWaitingApplication
      if isStartForbidden { return }
      if label == .failing, !canStart { continue }
      // A kubelet that has returned may start the containers only after the gate has opened.
      if time.now >= end, canStart || !wasStranded.current { return }
      if await demand() == .unused { return }
    }
  }

  /// Returns nil if the store cannot tell.
  private func demand() async -> Demand? {
    let queue = try? await readQueue(time.now + StoreRetrier.attemptTimeout)
    if queue == .awaited { return queue }
    return await isPosted(.refused) ? .awaited : queue
  }

  /// Asks the store, unless a response has just told. Returns false if the store cannot tell, and logs
  /// the first of such failures in a row.
  private func isPosted(_ kind: Notice.Kind) async -> Bool {
    if let report = effects.notices?.lastReport, time.now - report.time < Self.interval,
      let isPosted = report.isPosted[kind]
    {
      return isPosted
    }
    let notice = Notice(kind, key: configuration.key, subject: configuration.podUID)
    let deadline = time.now + StoreRetrier.attemptTimeout
    do throws(StoreError) {
      let isPosted = try await effects.notices?.isPosted(notice, deadline: deadline)
      hasReportedFailure.update { $0 = false }
      return isPosted == true
    } catch {
      if error.kind != .cancelled, !hasReportedFailure.update({ exchange(&$0, with: true) }) {
        logger.warning("the webhook's notices could not be read", metadata: ["reason": "\(error)"])
      }
      return false
    }
  }
}
