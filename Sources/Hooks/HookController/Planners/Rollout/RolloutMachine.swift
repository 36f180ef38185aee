import Coordination
import HookFacts
import Kubernetes
import PodContract

/// The state of one Deployment's release, which gives the key to a revision that works.
///
/// ```
///                              the old one fails too
///            the newest fails               ─────────▶
///  advancing ───────────────▶ fallenBack               bothFailed
///      ▲                                    ◀─────────      │
///      │        the old one is available, or has a fresh Pod│
///      └────────────────────────────────────────────────────┘
///         the newest is available; from any phase, a new revision or an undo
/// ```
///
/// A new leader finds the phase in the store's notices and the Pods' labels. No label stops a main or an init
/// container that runs: a sidecar obeys only once that has ended.
struct RolloutMachine: Sendable {
  enum Phase: Sendable, Equatable {
    /// The store has not said whether the newest revision has had its try.
    case unknown
    /// The newest revision is being adopted, prepares, gets the key in a ``Handover``, or is on ``RevisionTrial``.
    case advancing
    /// The newest revision has failed, and leaves the key to those that were available.
    case fallenBack
    /// Those fail too, so the newest revision has the key. At `retryAt`, they get fresh Pods.
    case bothFailed(retryAt: Duration)
  }

  /// How often an old revision that has failed is tried again. It is the kubelet's longest restart delay.
  private static let fallbackRetryInterval = Duration.seconds(300)
  /// The first such delay for one that has worked since the failure. Its crash has probably passed.
  private static let firstRetryInterval = Duration.seconds(10)
  /// How long it must have been available for that. A hot standby, or a Pod without a readiness probe, is available
  /// for a moment before each crash.
  private static let workingTime = Duration.seconds(30)
  private static let interval = Duration.seconds(1)

  private(set) var phase = Phase.unknown
  /// The `revisionID` of the newest ReplicaSet, to which the phase applies.
  private var revisionID: String?
  /// The revision number that each ReplicaSet had in the last step, by UID.
  private var numbers: [String: Int] = [:]
  private var retryInterval = Self.fallbackRetryInterval
  /// Since when the fallback has been available without a break.
  private var availableSince: Duration?
  private var trial = RevisionTrial()
  private var fallback = FallbackWatch()
  private var failure = FailureReport()
  private var notices = NoticeSchedule()
  private var handover = Handover()
  private var furtherUpdate = FurtherUpdate()
  private var replacements = HeldReplacements()
  /// When each Pod may get its next directive, by UID. The watch shows the last one before that.
  private var directAt: [String: Duration] = [:]

  var hasPodsToReplace: Bool { trial.hasDelayedPods }

  mutating func advance(_ rollout: Rollout, _ view: KeyView, _ step: inout RolloutStep)
    throws(KeyView.Query)
  {
    try furtherUpdate.follow(rollout, view, &step)
    if let roles = RevisionRoles(rollout, view) {
      beginTry(of: roles, in: rollout)
      if phase == .unknown { try recoverPhase(roles, rollout, view) }
      if phase == .unknown {
        step.holds.add(roles.allPods)
        step.decision.decideAgain(at: view.now + Self.interval)
      } else {
        try steer(roles, rollout, view, &step)
      }
    } else {
      // No ReplicaSet is left to fall back to.
      direct(rollout.pods.filter { $0.condition == .lastRun }, to: [:], view, &step)
    }
    try handover.advance(rollout, isAllowed: phase == .advancing, view, &step)
    if phase == .advancing { return }
    if let problem = failure.problem { step.holds.reasons[rollout.workload] = problem }
  }

  mutating func didPost(_ notice: Notice, now: Duration) { notices.didPost(notice, now: now) }

  // MARK: Phases

  /// Starts over if another ReplicaSet is the newest, or an undo has given this one a new number.
  private mutating func beginTry(of roles: RevisionRoles, in rollout: Rollout) {
    let newest = roles.newest
    if exchange(&revisionID, with: newest.revisionID) != newest.revisionID {
      let isUndo = numbers[newest.reference.uid].map { $0 != newest.revision } ?? false
      phase = .unknown
      retryInterval = Self.fallbackRetryInterval
      availableSince = nil
      trial = RevisionTrial(earlierPods: isUndo ? roles.newPods : [])
      fallback = FallbackWatch()
      failure = FailureReport()
      notices = NoticeSchedule()
    }
    numbers = Dictionary(rollout.revisions.map { ($0.reference.uid, $0.revision ?? 0) }) { $1 }
  }

  private mutating func recoverPhase(_ roles: RevisionRoles, _ rollout: Rollout, _ view: KeyView)
    throws(KeyView.Query)
  {
    let hasFailed = roles.fallbacks.isEmpty ? false : try view.isPosted(roles.failureNotice)
    guard let hasFailed else { return }
    let hasFallbackFailed = roles.oldPods.contains { $0.condition == .withdrawn }
    phase =
      if !hasFailed {
        .advancing
      } else if hasFallbackFailed {
        .bothFailed(retryAt: view.now + Self.fallbackRetryInterval)
      } else {
        .fallenBack
      }
  }

  private mutating func transition(
    _ roles: RevisionRoles, _ standings: some Collection<RevisionTrial.Standing>, _ view: KeyView,
    _ decision: inout Decision
  ) throws(KeyView.Query) {
    if roles.fallbacks.isEmpty {
      phase = .advancing
      return
    }
    switch phase {
    case .unknown: break
    case .advancing:
      if standings.contains(.failed), roles.isContested { phase = .fallenBack }
    case .fallenBack:
      // A restart can come before its label, and succeed.
      let hasBarredPod = roles.newPods.contains { $0.condition == .withdrawn && !$0.isReady }
      if roles.isNewestAvailable, !hasBarredPod, standings.allSatisfy({ $0 == .healthy }) {
        phase = .advancing
        failure = FailureReport()
        break
      }
      if let availableSince, view.now - availableSince >= Self.workingTime {
        retryInterval = Self.firstRetryInterval
      }
      availableSince = roles.isFallbackAvailable ? availableSince ?? view.now : nil
      // A template that has been replaced gets no further try.
      guard !roles.isNewestSuperseded,
        try fallback.hasFailed(
          roles.oldPods, isAvailable: roles.isFallbackAvailable, view, &decision)
      else { break }
      scheduleRetry(now: view.now)
      fallback = FallbackWatch()
    case .bothFailed:
      let hasFreshPod =
        roles.isNewestStuck && roles.oldPods.contains { $0.isPrepared && $0.isUntried }
      if roles.isNewestAvailable {
        phase = .advancing
        failure = FailureReport()
      } else if roles.isFallbackAvailable || roles.isNewestSuperseded || hasFreshPod {
        phase = .fallenBack
      }
    }
  }

  private mutating func scheduleRetry(now: Duration) {
    phase = .bothFailed(retryAt: now + retryInterval)
    retryInterval = min(retryInterval * 2, Self.fallbackRetryInterval)
  }

  // MARK: Directives

  private mutating func steer(
    _ roles: RevisionRoles, _ rollout: Rollout, _ view: KeyView, _ step: inout RolloutStep
  ) throws(KeyView.Query) {
    let standings = try trial.judge(roles.newPods, of: roles.newest, view, &step.decision)
    try transition(roles, standings.values, view, &step.decision)
    var directives = try roles.directivesOfSuperseded(view)
    let crashed = roles.newPods.filter(trial.hasCrashedWithKey)
    switch phase {
    case .unknown: break
    case .advancing:
      try directives.merge(roles.directivesOnTrial(standings, view)) { $1 }
      try directives.merge(roles.directivesBesideInitOnlyPods(view)) { $1 }
      for pod in crashed where roles.isContested {
        let notice = RevisionTrial.crashNotice(for: pod, of: roles.newest, view)
        notices.keep(notice, now: view.now, &step.decision)
      }
    case .fallenBack:
      directives.merge(roles.directivesOfFallback()) { $1 }
    case .bothFailed(let retryAt):
      let isRetry = step.decision.hasReached(retryAt, now: view.now) && roles.isNewestStuck
      if isRetry { phase = .bothFailed(retryAt: view.now + retryInterval) }
      try directives.merge(roles.directivesOfDoubleFailure(isRetry: isRetry, view)) { $1 }
    }
    if phase != .advancing {
      notices.keep(roles.failureNotice, now: view.now, &step.decision)
      failure.update(roles, of: rollout, haveBothFailed: phase != .fallenBack, view, &step.decision)
    }
    for pod in try TrialStandbys.toReplace(in: rollout, view)
    where directives[pod.reference.uid] == nil {
      directives[pod.reference.uid] = .delete(.trialEnded)
    }
    let undecided = phase == .advancing ? standings.filter { $1 == .unknown } : [:]
    direct(roles.allPods.filter { undecided[$0.reference.uid] == nil }, to: directives, view, &step)
    let starting = roles.newPods.filter { pod in
      let uid = pod.reference.uid
      let hasCrashed = pod.isDown || trial.hasCrashedWithKey(pod)
      return (pod.isReady || !hasCrashed) && !step.holds.pods.contains(uid)
    }
    try replacements.hold(for: starting, in: rollout, view, &step)
  }

  /// Writes the directives that have not taken effect yet, and lets the Pods without one run.
  private mutating func direct(
    _ pods: [ManagedPod], to directives: [String: PodDirective], _ view: KeyView,
    _ step: inout RolloutStep
  ) {
    directAt = directAt.filter { view.now < $1 }
    for pod in pods {
      let uid = pod.reference.uid
      var directive = directives[uid] ?? .run
      var isNeeded = true
      switch directive {
      case .yield(let reason):
        if reason.condition == .withdrawn { step.holds.add([pod]) }
        // A deferred Pod requests nothing for as long as it is held.
        isNeeded = pod.condition != reason.condition && pod.condition != .deferred
        // A sidecar could take the other hook's supervisor for an application that runs.
        if pod.lacksApplication { directive = .delete(.adoption) }
      case .run: isNeeded = pod.condition?.forbidsStart == true
      case .delete, .schedule: step.holds.add([pod])
      }
      guard isNeeded, !view.isOnDeadNode(pod) else { continue }
      step.decision.decideAgain(at: directAt[uid] ?? view.now + Self.interval)
      guard directAt[uid] == nil else { continue }
      directAt[uid] = view.now + Self.interval
      step.decision.actions.append(.direct(pod.reference, directive))
    }
  }
}
