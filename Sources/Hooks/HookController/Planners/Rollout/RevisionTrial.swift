import Coordination
import HookFacts
import Kubernetes
import PodContract

/// Judges the Pods of a Deployment's newest revision in one try of it.
///
/// A Pod fails by its main container, or by an init container before it, and only if it has not been available.
struct RevisionTrial: Sendable {
  enum Standing: Sendable {
    case healthy
    /// The Pod has crashed with the key, and may still recover.
    case crashed
    /// The Pod's next crash is a failure. The kubelet restarts at once, so the sidecar must know that now.
    case lastRun
    case failed
    /// The Pod has crashed before this try began, and the kubelet would delay its next start.
    case delayed
    /// The store cannot be read.
    case unknown
  }

  private struct History {
    var wasAvailable = false
    var isFromEarlierTry = false
    /// Nil until the Pod was seen to crash, or the store has been asked what an earlier leader saw.
    var hasCrashedWithKey: Bool?
    var heldSince: Duration?
    /// Since when it has been down without a break, if that began while it had the key.
    var downSince: Duration?
    /// Since when it has lacked the key in its last run.
    var releasedSince: Duration?
  }

  /// How long a Pod has the key before a crash is a failure. The kubelet restarts it twice in that time.
  static let crashTime = Duration.seconds(15)
  /// How long after a sidecar's release the kubelet has reported the crash that caused it. A busy kubelet or API
  /// server needs much of this, and the old revision runs meanwhile.
  private static let statusDelay = Duration.seconds(60)
  private static let retryInterval = Duration.seconds(1)

  /// By UID.
  private var histories: [String: History] = [:]

  /// - Parameter earlierPods: The Pods that the ReplicaSet has kept from an earlier try.
  init(earlierPods: [ManagedPod] = []) {
    for pod in earlierPods where Self.hasRestartDelay(pod) {
      histories[pod.reference.uid] = History(isFromEarlierTry: true)
    }
  }

  var hasDelayedPods: Bool { histories.values.contains(where: \.isFromEarlierTry) }

  /// The notice that tells the next leader that a Pod has crashed with the key.
  static func crashNotice(for pod: ManagedPod, of revision: GuardedWorkload, _ view: KeyView)
    -> Notice
  {
    Notice(.failed, key: view.key, subject: "\(pod.reference.uid)/\(revision.revision ?? 0)")
  }

  func hasCrashedWithKey(_ pod: ManagedPod) -> Bool {
    histories[pod.reference.uid]?.hasCrashedWithKey == true
  }

  /// Returns the standing of each Pod, by UID.
  mutating func judge(
    _ pods: [ManagedPod], of revision: GuardedWorkload, _ view: KeyView, _ decision: inout Decision
  ) throws(KeyView.Query) -> [String: Standing] {
    let known = exchange(&histories, with: [:])
    let areReadyPodsAvailable = revision.availableCount >= pods.count(where: \.isReady)
    var standings: [String: Standing] = [:]
    for pod in pods {
      var history = known[pod.reference.uid] ?? History()
      // A standby is Ready while it waits, but its next crash would meet the same restart delay.
      if pod.isReady, areReadyPodsAvailable, pod.isReadyHolder || !history.isFromEarlierTry {
        history = History(wasAvailable: true, hasCrashedWithKey: false)
      }
      let standing = try Self.standing(of: pod, in: revision, &history, view, &decision)
      if standing == .unknown { decision.decideAgain(at: view.now + Self.retryInterval) }
      standings[pod.reference.uid] = standing
      histories[pod.reference.uid] = history
    }
    return standings
  }

  private static func hasRestartDelay(_ pod: ManagedPod) -> Bool {
    !pod.isReadyHolder && (pod.runs.crash != nil || pod.isDown)
  }

  private static func standing(
    of pod: ManagedPod, in revision: GuardedWorkload, _ history: inout History, _ view: KeyView,
    _ decision: inout Decision
  ) throws(KeyView.Query) -> Standing {
    let isServing = history.wasAvailable && pod.isReady
    guard !isServing, pod.condition != .deferred, !view.isStranded(pod) else { return .healthy }
    guard let record = try view.record(allowsCached: true) else { return .unknown }
    let holdsKey = [.holder, .claimant].contains(record.role(of: pod))
    if history.isFromEarlierTry { return holdsKey && !pod.isDown ? .healthy : .delayed }
    // It would need another handover, which is a new start.
    if !holdsKey { history.wasAvailable = false }
    if history.wasAvailable { return .healthy }
    // The other hook's placeholder, or a Pod that has failed for it, can have this key and wait for its own for good.
    let isDown = pod.isDown || pod.lacksApplication || pod.isWithdrawnByOtherHook
    history.downSince = isDown ? history.downSince ?? (holdsKey ? view.now : nil) : nil
    if let since = history.downSince, decision.hasReached(since + crashTime, now: view.now) {
      return .failed
    }
    guard holdsKey else {
      return try standingWithoutKey(of: pod, in: revision, &history, view, &decision)
    }
    let grant = record.grant(boundTo: pod.reference.uid)
    return standing(ofHolder: pod, since: grant?.holder?.since, &history, view, &decision)
  }

  /// - Parameter since: When the Pod got the key, in Unix seconds by the clock that also dates its crashes.
  private static func standing(
    ofHolder pod: ManagedPod, since: Int?, _ history: inout History, _ view: KeyView,
    _ decision: inout Decision
  ) -> Standing {
    let stored = since.map { view.now - .milliseconds(view.unixMilliseconds - $0 * 1000) }
    let heldSince = min(history.heldSince ?? view.now, stored ?? view.now)
    history.heldSince = heldSince
    history.releasedSince = nil
    if let crash = pod.runs.crash, crash.endedAt ?? .max >= (since ?? 0) * 1000 {
      history.hasCrashedWithKey = true
    }
    let hasCrashed = history.hasCrashedWithKey == true && pod.runs.crash != nil
    if decision.hasReached(heldSince + crashTime, now: view.now) {
      if hasCrashed, pod.isDown { return .failed }
      // The sidecar could not tell the end of an init container from a crash.
      if pod.mayRunMainContainer || pod.condition == .lastRun { return .lastRun }
    }
    return hasCrashed ? .crashed : .healthy
  }

  private static func standingWithoutKey(
    of pod: ManagedPod, in revision: GuardedWorkload, _ history: inout History, _ view: KeyView,
    _ decision: inout Decision
  ) throws(KeyView.Query) -> Standing {
    history.heldSince = nil
    if pod.runs.crash != nil {
      // A container can also end while it waits, which says nothing about the application.
      // An earlier leader may have written the label, and died before it posted its notices.
      let wasHeldBack = pod.condition == .withdrawn && !revision.isRestored
      if pod.condition == .lastRun || wasHeldBack { history.hasCrashedWithKey = true }
      if history.hasCrashedWithKey == nil {
        history.hasCrashedWithKey = try view.isPosted(crashNotice(for: pod, of: revision, view))
      }
      guard let hasCrashedWithKey = history.hasCrashedWithKey else { return .unknown }
      if hasCrashedWithKey { return .failed }
    }
    if pod.condition == .lastRun {
      let since = history.releasedSince ?? view.now
      history.releasedSince = since
      return decision.hasReached(since + statusDelay, now: view.now) ? .healthy : .lastRun
    }
    // A leader that has not seen the undo finds the label of the earlier try.
    return revision.isRestored && pod.condition == .withdrawn && hasRestartDelay(pod)
      ? .delayed : .healthy
  }
}
