import Core
import HookFacts
import Kubernetes

/// Has a Pod replaced whose sidecar has found it outdated: it may have kept data from before another Pod had the
/// lock, so its application never starts again.
///
/// A replacement has no restart delay of the kubelet's, and a deletion takes the Pod's logs with it. So a Pod that
/// has crashed stays while it has the latest crash, and such Pods are deleted no faster than the kubelet restarts.
struct OutdatedPodRule: KeyRule {
  private struct Progress {
    let since: Duration
    var reportAt: Duration
    var retryAt = Duration.zero
  }

  /// The workloads that replace a deleted Pod, and whose Pods the admission policy lets the webhook delete.
  private static let replacingKinds = ["ReplicaSet", "StatefulSet", "DaemonSet"]
  /// The kubelet's restart delays, and the time after which it starts them over.
  private static let restartDelays = Backoff(.seconds(10) ... .seconds(300))
  private static let resetTime = Duration.seconds(600)
  /// How long the log of a crash stays beside a Pod that runs.
  private static let logRetention = Duration.seconds(300)
  private static let retryInterval = Duration.seconds(5)

  /// By UID.
  private var pods: [String: Progress] = [:]
  private var backoff = restartDelays
  /// The last Pod that was deleted after a crash, and when the next one may be.
  private var lastCrashed: (uid: String, nextAt: Duration)?

  mutating func decide(_ view: KeyView) -> Decision {
    var decision = Decision()
    let known = exchange(&pods, with: [:])
    for pod in view.pods where pod.isOutdated && Self.hasWorkLeft(pod) {
      var progress = known[pod.reference.uid] ?? Progress(since: view.now, reportAt: view.now)
      let remedy = Self.remedy(for: pod)
      if decision.hasReached(progress.reportAt, now: view.now) {
        decision.actions.append(.report(pod.reference, .outdated(remedy)))
        progress.reportAt = view.now + PodReport.repeatInterval
        decision.decideAgain(at: progress.reportAt)
      }
      let dueAt = max(
        progress.retryAt, remedy == .delete ? deletionTime(of: pod, progress, view) : .zero)
      if remedy != .none, decision.hasReached(dueAt, now: view.now) {
        decision.actions.append(
          .direct(pod.reference, .delete(remedy == .delete ? .outdated : .outdatedInJob)))
        if remedy == .delete, pod.hasCrashed { countCrash(of: pod, now: view.now) }
        progress.retryAt = view.now + Self.retryInterval
        decision.decideAgain(at: progress.retryAt)
      }
      pods[pod.reference.uid] = progress
    }
    return decision
  }

  private static func hasWorkLeft(_ pod: ManagedPod) -> Bool {
    !pod.isBeingDeleted && !pod.hasEnded && !pod.hasFinished
  }

  private static func remedy(for pod: ManagedPod) -> PodReport.Remedy {
    if pod.jobUID != nil { return .fail }
    return replacingKinds.contains(pod.controller?.kind ?? "") ? .delete : .none
  }

  private func deletionTime(of pod: ManagedPod, _ progress: Progress, _ view: KeyView) -> Duration {
    guard pod.hasCrashed, lastCrashed?.uid != pod.reference.uid else { return .zero }
    let others = view.pods.filter {
      let canRun = !$0.isOutdated && !$0.isFailing && !$0.isUnschedulable && !view.isStranded($0)
      return canRun && Self.hasWorkLeft($0)
    }
    // Without such a Pod, the application needs the replacement more than anyone needs the log.
    let hasLatestCrash = !others.isEmpty && !others.contains(where: \.hasCrashed)
    return max(
      lastCrashed?.nextAt ?? .zero, hasLatestCrash ? progress.since + Self.logRetention : .zero)
  }

  private mutating func countCrash(of pod: ManagedPod, now: Duration) {
    if let last = lastCrashed {
      if last.uid == pod.reference.uid { return }
      if now >= last.nextAt + Self.resetTime { backoff.reset() }
    }
    lastCrashed = (pod.reference.uid, now + backoff.next())
  }
}
