import Coordination
import HookFacts
import Kubernetes
import PodContract

/// Sorts the Pods of a Deployment by the part that their revisions play, and says which must leave the key to
/// others in each ``RolloutMachine/Phase``. The directives are by UID, and a Pod without one may run.
struct RevisionRoles {
  let newest: GuardedWorkload
  /// See ``Rollout/fallbacks``.
  let fallbacks: [GuardedWorkload]
  /// The Pods of ``newest``. Terminating Pods and this hook's placeholders are left out, here and below.
  let newPods: [ManagedPod]
  /// The Pods of ``fallbacks``.
  let oldPods: [ManagedPod]
  let allPods: [ManagedPod]
  let isNewestAvailable: Bool
  let isFallbackAvailable: Bool
  let isNewestSuperseded: Bool
  /// Tells the next leader that the newest revision has had its try.
  let failureNotice: Notice
  /// The Pods of the revisions that are neither current nor known to work.
  private let supersededPods: [ManagedPod]
  /// How many Pods the key has room for, beside the permanent holders of other workloads.
  private let capacity: Int

  /// Returns nil if no ReplicaSet wants Pods with the key.
  init?(_ rollout: Rollout, _ view: KeyView) {
    guard let newest = rollout.revisions.last else { return nil }
    func pods(of revisions: [GuardedWorkload]) -> [ManagedPod] {
      revisions.flatMap { rollout.pods(of: $0.workload) }.filter { !$0.isPlaceholder }
    }
    let fallbacks = rollout.fallbacks
    self.newest = newest
    self.fallbacks = fallbacks
    newPods = pods(of: [newest])
    oldPods = pods(of: fallbacks)
    allPods = pods(of: rollout.revisions)
    isNewestAvailable = rollout.isAvailable(newest)
    isFallbackAvailable = fallbacks.contains(where: rollout.isAvailable)
    isNewestSuperseded = rollout.isSuperseded(newest)
    failureNotice = Notice(.failed, key: view.key, subject: newest.revisionID)
    // If only one revision has the key, the others have none or another, and it takes nothing from them.
    supersededPods = pods(
      of: rollout.revisions.filter {
        rollout.revisions.count > 1 && rollout.isSuperseded($0)
          && !$0.isProven(among: rollout.revisions)
      })
    let others = view.pods.count { $0.deployment != rollout.workload && $0.isPermanentHolder }
    capacity = ((newPods.first ?? rollout.pods.first)?.capacity ?? 1) - others
  }

  /// Whether a new Pod takes an old one's room. If none does, it restarts as it would without the guard.
  var isContested: Bool { !fallbacks.isEmpty && newPods.count > room(beside: fallbacks) }

  /// Whether each new Pod is down after a crash, cannot start, or has failed for the other hook. Holding them back
  /// then interrupts nothing.
  var isNewestStuck: Bool {
    newPods.allSatisfy { $0.cannotStart || $0.isDownAfterCrash || $0.isWithdrawnByOtherHook }
  }

  /// A revision that was never available runs only while it is the current template. A start that has begun goes on.
  func directivesOfSuperseded(_ view: KeyView) throws(KeyView.Query) -> [String: PodDirective] {
    var directives: [String: PodDirective] = [:]
    let crashed = Set(supersededPods.filter { $0.runs.crash != nil }.map(\.controller))
    for pod in supersededPods {
      // A Pod that is Ready without the key is a standby, which another workload may have kept waiting so far.
      let mayWork = pod.isReady && pod.condition == nil && !crashed.contains(pod.controller)
      if mayWork { continue }
      let role = try view.record(allowsCached: true)?.role(of: pod)
      let isStarting = role != .waiter && role != .absent && !pod.isDown && !pod.isGated
      if !isStarting || pod.condition == .withdrawn {
        directives[pod.reference.uid] = .yield(.revisionSuperseded)
      } else if pod.mayRunMainContainer || pod.condition == .lastRun {
        directives[pod.reference.uid] = .yield(.lastRun)
      }
    }
    return directives
  }

  func directivesOnTrial(_ standings: [String: RevisionTrial.Standing], _ view: KeyView)
    throws(KeyView.Query) -> [String: PodDirective]
  {
    var directives: [String: PodDirective] = [:]
    let hasCrash = newPods.contains {
      $0.runs.crash != nil && [.crashed, .lastRun].contains(standings[$0.reference.uid])
    }
    for pod in newPods {
      let uid = pod.reference.uid
      if standings[uid] == .delayed {
        directives[uid] = .delete(.freshStart)
      } else if isContested, standings[uid] == .lastRun {
        directives[uid] = .yield(.lastRun)
      } else if isContested, hasCrash, !pod.isReady,
        let record = try view.record(allowsCached: true), record.role(of: pod) != .holder
      {
        // No further Pod of the revision takes the key until the one that has crashed has recovered.
        directives[uid] = .yield(.revisionFailed)
      }
    }
    return directives
  }

  /// New Pods that need the key only to start run on without it. So while they work, no old Pod that would keep
  /// the key takes it between two of them.
  func directivesBesideInitOnlyPods(_ view: KeyView) throws(KeyView.Query) -> [String: PodDirective]
  {
    let works = newPods.contains { pod in
      let hasCrashed = pod.isDown || pod.unrecoveredContainer != nil
      return !hasCrashed && (pod.need == .over || pod.need == .toStart && pod.isPrepared)
    }
    guard works, let record = try view.record(allowsCached: true) else { return [:] }
    let waiting = oldPods.filter { $0.need == .whileItRuns && record.role(of: $0) != .holder }
    return Self.directives(.yield(.revisionSuperseded), for: waiting)
  }

  func directivesOfFallback() -> [String: PodDirective] {
    Self.directives(.yield(.revisionFailed), for: surplus(of: newPods, beside: fallbacks))
  }

  /// - Parameter isRetry: Whether the old Pods that have failed are replaced.
  func directivesOfDoubleFailure(isRetry: Bool, _ view: KeyView) throws(KeyView.Query) -> [String:
    PodDirective]
  {
    let record = try view.record(allowsCached: true)
    // A deferred Pod goes on preparing, and so shows when its revision can start again.
    let failed = surplus(of: oldPods, beside: [newest]).filter {
      let hasFailed = $0.condition != .deferred && $0.hasHadTry
      return hasFailed || $0.condition == .withdrawn || $0.isWithdrawnByOtherHook
    }
    var directives = Self.directives(.yield(.revisionFailed), for: failed)
    guard isRetry, let record else { return directives }
    for pod in failed where pod.isDown || record.role(of: pod) != .holder {
      directives[pod.reference.uid] = .delete(.freshStart)
    }
    return directives
  }

  private func room(beside revisions: [GuardedWorkload]) -> Int {
    max(capacity - revisions.map(\.replicas).reduce(0, +), 0)
  }

  /// Returns the Pods for which other revisions leave no room. Those that deserve it most keep theirs.
  private func surplus(of pods: [ManagedPod], beside revisions: [GuardedWorkload]) -> [ManagedPod] {
    func rank(_ pod: ManagedPod) -> (Int, Int, Int) {
      (pod.isReady ? 0 : 1, pod.condition == .withdrawn ? 1 : 0, pod.runs.crash == nil ? 0 : 1)
    }
    return Array(pods.sorted { rank($0) < rank($1) }.dropFirst(room(beside: revisions)))
  }

  private static func directives(_ directive: PodDirective, for pods: [ManagedPod])
    -> [String: PodDirective]
  {
    Dictionary(pods.map { ($0.reference.uid, directive) }) { $1 }
  }
}
