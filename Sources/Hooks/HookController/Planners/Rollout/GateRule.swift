import HookFacts
import Kubernetes
import PodContract

/// Lets the Pods of a rollout be scheduled once nothing holds them back, on the node that has their
/// `ReadWriteOnce` volume. It has those replaced that cannot start where it or the scheduler has put them.
struct GateRule: KeyRule {
  private struct Progress {
    let since: Duration
    var dueAt = Duration.zero
  }

  private static let intervals = Duration.seconds(1)...Duration.seconds(15)
  /// After this time, a Pod is scheduled although its volumes cannot be looked up.
  private static let lookupTimeout = Duration.seconds(15)
  /// Admission knows a rollout by the other revision's Pod, so that must exist when a Pod is replaced.
  private static let deletionInterval = Duration.seconds(2)

  /// Its planner sets this before each decision.
  var holds = RolloutHolds()
  /// By UID.
  private var pods: [String: Progress] = [:]
  private var nextDeletionAt = Duration.zero
  private var prepared = PreparedNodes()

  mutating func decide(_ view: KeyView) -> Decision {
    var decision = Decision()
    let known = exchange(&pods, with: [:])
    prepared.observe(view)
    let replicas = view.pods.filter { !$0.hasEnded && $0.controller?.kind == "ReplicaSet" }
    let due = nextToSchedule(among: replicas, view)
    // A replacement that has gone to the same node would do so again.
    let returned = Set(
      replicas.filter { $0.isBeingDeleted && $0.condition == .deferred && view.isStranded($0) }.map(
        \.controller))
    for pod in replicas where !pod.isBeingDeleted {
      let uid = pod.reference.uid
      // Such a Pod holds nothing, and its node may have been dead when the scheduler chose it.
      let isStranded =
        pod.condition == .deferred && (!pod.isStandbyReady || pod.isOnTrial) && view.isStranded(pod)
        && !returned.contains(pod.controller)
      let lacksRoom = pod.isUnschedulable && pod.volumeNode != nil
      guard due.contains(uid) || isStranded || lacksRoom else { continue }
      if pod.isGated, let end = prepared.waitEnd(of: pod, view),
        !decision.hasReached(end, now: view.now)
      {
        continue
      }
      var progress = known[uid] ?? Progress(since: view.now)
      let lookup = Lookup.volumeNode(pod.reference)
      if let answer = view.answers[lookup] {
        decision.actions += place(pod, by: answer, progress, view)
      } else if view.now >= progress.dueAt {
        let pause = (view.now - progress.since) / 10
        progress.dueAt =
          view.now + min(max(pause, Self.intervals.lowerBound), Self.intervals.upperBound)
        if isStranded {
          decision.actions.append(.direct(pod.reference, .delete(.misplaced)))
        } else {
          decision.actions +=
            pod.hasVolumeClaim ? [.lookUp(lookup)] : place(pod, by: .no, progress, view)
        }
      }
      decision.decideAgain(at: max(progress.dueAt, view.now + Self.intervals.lowerBound / 10))
      pods[uid] = progress
    }
    return decision
  }

  /// Returns the UIDs of the gated Pods that are not held back. A Deployment's Pods with volume claims go one at
  /// a time, so that the second can follow the first. No Pod with a persistent volume goes while another is left
  /// to Kubernetes for the sake of its volumes.
  private func nextToSchedule(among pods: [ManagedPod], _ view: KeyView) -> Set<String> {
    let staying = pods.filter { !$0.isBeingDeleted }
    let unbound = staying.filter { $0.node == nil && !$0.isGated && !$0.isUnschedulable }
    var busy = Set(unbound.filter(\.hasVolumeClaim).map(\.deployment))
    let blocked = Set(staying.filter { !view.mayEnd($0) }.map(\.deployment))
    let free = staying.filter { $0.isGated && !holds.pods.contains($0.reference.uid) }
      .filter { !$0.hasPersistentVolume || !blocked.contains($0.deployment) }
    return Set(
      free.sorted { $0.reference.name < $1.reference.name }
        .filter { !$0.hasVolumeClaim || busy.insert($0.deployment).inserted }.map(\.reference.uid))
  }

  private mutating func place(
    _ pod: ManagedPod, by answer: Lookup.Answer, _ progress: Progress, _ view: KeyView
  ) -> [KeyAction] {
    let isOverdue = pod.isGated && view.now - progress.since >= Self.lookupTimeout
    guard answer != .unknown || isOverdue else { return [] }
    let node = answer.message.flatMap { view.unreadyNodes.contains($0) ? nil : $0 }
    guard pod.isGated else {
      guard pod.isUnschedulable, node != pod.volumeNode, view.now >= nextDeletionAt else {
        return []
      }
      nextDeletionAt = view.now + Self.deletionInterval
      return [.direct(pod.reference, .delete(.misplaced))]
    }
    let silent = holds.silentNodes
    let placement: Placement =
      if let node {
        .on(node: node)
      } else if !silent.isEmpty {
        .avoiding(nodes: silent)
      } else {
        prepared.node(for: pod, view).map(Placement.preferring) ?? .anywhere
      }
    return [.direct(pod.reference, .schedule(placement))]
  }
}
