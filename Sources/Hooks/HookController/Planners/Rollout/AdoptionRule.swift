import HookFacts
import Kubernetes
import PodContract

/// Replaces a Deployment's Pods that lack the key, one by one, without ever leaving the application without a Pod.
///
/// The hook cannot end such a Pod, because its ReplicaSet would create another. So:
///
/// 1. While those Pods leave no room, admission turns a new Pod into a *placeholder*, which has no application.
/// 2. One placeholder at a time takes the key, and is Ready. Kubernetes then ends an old Pod.
/// 3. This rule deletes the placeholder. Its replacement is real, and ``DeferralRule`` lets it start once the old
///    Pod has ended.
///
/// Nothing of this begins while other workloads fill the key, also with `UnguardedHolders`. ``DeferralRule``
/// repeats the lookups.
struct AdoptionRule: KeyRule {
  /// How long the rule believes that another Deployment still has its Pods without the key.
  private static let rivalLifetime = Duration.seconds(15)

  private(set) var holds = RolloutHolds()
  /// The last answers, by ReplicaSet or, for another workload, by Deployment.
  private var unguarded: [WorkloadReference: (pods: UnguardedPods, at: Duration)] = [:]
  /// The Deployments whose adoptions have begun. They need the key even while they have no Pod that can run.
  private var chosen: Set<WorkloadReference> = []

  mutating func decide(_ view: KeyView) -> Decision {
    var decision = Decision()
    holds = RolloutHolds()
    let pending = view.pods.filter { $0.deployment != nil && $0.isStaying && !$0.isLetThrough }
    guard view.hasAllPods, view.hasAllWorkloads else {
      holds.add(pending)
      return decision
    }
    if pending.isEmpty {
      self = AdoptionRule()
      return decision
    }
    let rollouts = Rollout.all(in: view)
    let controllers = Set(pending.compactMap(\.controller))
    for case (.unguardedPods(let owner), .pods(let pods)) in view.answers {
      unguarded[owner] = (pods, view.now)
    }
    let deployments = Set(rollouts.map(\.workload))
    unguarded = unguarded.filter { controllers.contains($0.key) || deployments.contains($0.key) }
    chosen.formIntersection(rollouts.filter { $0.deployment != nil }.map(\.workload))
    // A new leader goes on with the adoption that has come furthest.
    let begun = rollouts.filter { $0.pods.contains { !$0.isGated } }
    for rollout in begun + rollouts.filter({ $0.pods.allSatisfy(\.isGated) }) {
      for controller in Set(rollout.pods.compactMap(\.controller)).intersection(controllers) {
        let deleted = advance(controller, of: rollout, among: rollouts, view, &decision)
        holds.add(deleted)
        // Only a new answer deletes, which also spaces the repeats.
        guard case .pods = view.answers[.unguardedPods(controller)] else { continue }
        decision.actions += deleted.map { .direct($0.reference, .delete(.adoption)) }
      }
    }
    return decision
  }

  /// Holds back the Pods of one ReplicaSet that must not go on, and returns those to delete.
  private mutating func advance(
    _ controller: WorkloadReference, of rollout: Rollout, among rollouts: [Rollout],
    _ view: KeyView, _ decision: inout Decision
  ) -> [ManagedPod] {
    let pods = rollout.pods(of: controller)
    // The Pods that have come furthest are first.
    let placeholders = pods.filter(\.isPlaceholder).sorted { Self.rank($0) < Self.rank($1) }
    let deferred = pods.filter { !$0.isPlaceholder && $0.condition == .deferred }
      .sorted { Self.rank($0) < Self.rank($1) }
    let active = placeholders.filter { $0.condition != .deferred }
    guard let old = unguarded[controller]?.pods, let capacity = pods.first?.capacity else {
      holds.add(placeholders + deferred)
      return []
    }
    if old.wantedCount == 0 { return placeholders }
    holds.add(placeholders)
    holds.adoptions.insert(rollout.workload)
    // An adoption that has ended an old Pod needs its new one.
    let hasBegun = pods.contains {
      !$0.isPlaceholder && (!$0.isGated || chosen.contains(rollout.workload))
    }
    let others = hasBegun ? UnguardedHolders() : view.unguardedHolders?.besides(controller)
    guard let deployment = rollout.deployment, let others,
      fits(deployment, capacity: capacity, among: rollouts, beside: others, view, &decision)
    else {
      if holds.reasons[rollout.workload] != nil { chosen.remove(rollout.workload) }
      holds.add(deferred)
      return active
    }
    chosen.insert(rollout.workload)
    if deployment.hasStandbys { return [] }
    // Admission decides by its own cache, and the key's other Pods come and go.
    let room = old.room(for: rollout.workload, among: view.pods, capacity: capacity)
    if room > 0, !placeholders.isEmpty { return Array(placeholders.prefix(room)) }
    if room < 0, !deferred.isEmpty { return deferred.suffix(-room) }
    // One that has its turn keeps it, even if an old Pod ends for another reason.
    let isEnding =
      old.count > old.wantedCount
      || rollout.pods.contains { $0.isBeingDeleted && !view.isStranded($0) }
    let hasTurn = !isEnding || !active.isEmpty
    let areRealPodsReady = pods.allSatisfy { $0.isReady || $0.isPlaceholder }
    guard hasTurn, areRealPodsReady, deployment.isRolling, rollout.current?.workload == controller,
      let next = placeholders.first
    else { return active }
    holds.pods.remove(next.reference.uid)
    return Array(active.dropFirst())
  }

  /// Whether the key has room for all Pods of a Deployment. Otherwise this notes why not.
  private mutating func fits(
    _ deployment: GuardedWorkload, capacity: Int, among rollouts: [Rollout],
    beside others: UnguardedHolders, _ view: KeyView, _ decision: inout Decision
  ) -> Bool {
    guard deployment.hasStandbys || deployment.requiredCount <= capacity else {
      holds.reasons[deployment.workload] = .tooManyReplicas(deployment.replicas, capacity: capacity)
      return false
    }
    var room = capacity - (deployment.hasStandbys ? 1 : min(deployment.replicas, capacity))
    let holders = view.pods.filter {
      $0.isPermanentHolder && $0.replacingWorkload == nil
    }
    room -= holders.count
    guard room >= 0 else {
      let own = holders.first { $0.reference.namespace == deployment.reference.namespace }
      holds.reasons[deployment.workload] = .keyHeld(byPod: own?.reference.name)
      return false
    }
    // A Deployment whose template has lost the key can still have revisions with it.
    let former = rollouts.filter { $0.deployment == nil }.flatMap(\.revisions)
    let present = view.workloads.filter { [.deployment, .statefulSet].contains($0.kind) }
    // The reason should name a workload that holds the key, and not one that is refused too.
    let started = Set(view.pods.filter { $0.stage == .started }.compactMap(\.replacingWorkload))
    func rank(_ other: GuardedWorkload) -> (Int, String) {
      (started.contains(other.owner ?? other.workload) ? 0 : 1, other.reference.name)
    }
    var uncounted = others
    for other in (present + former).sorted(by: { rank($0) < rank($1) }) where other != deployment {
      let rollout = rollouts.first { $0.workload == other.workload }
      guard let usesKey = rollout.map({ usesKey($0, view, &decision) }) ?? true else {
        return false
      }
      if usesKey {
        room -= other.replicas
        uncounted = uncounted.besides(other.workload)
      }
      guard room < 0 else { continue }
      let isVisible = other.reference.namespace == deployment.reference.namespace
      holds.reasons[deployment.workload] = .keyTaken(by: isVisible ? other.workload : nil)
      return false
    }
    if room >= uncounted.count { return true }
    holds.reasons[deployment.workload] = .noRoom(beside: uncounted)
    return false
  }

  /// Whether another Deployment depends on the key, even if it has no Pod now. Nil until that is known.
  private func usesKey(_ rollout: Rollout, _ view: KeyView, _ decision: inout Decision) -> Bool? {
    if chosen.contains(rollout.workload) || rollout.pods.contains(where: \.isLetThrough) {
      return true
    }
    let known = unguarded[rollout.workload]
    let isStale = known.map { view.now - $0.at >= Self.rivalLifetime } ?? true
    let lookup = Lookup.unguardedPods(rollout.workload)
    if isStale, view.answers[lookup] == nil { decision.actions.append(.lookUp(lookup)) }
    return known.map { $0.pods.wantedCount == 0 }
  }

  private static func rank(_ pod: ManagedPod) -> (Int, Int, String) {
    (pod.condition == .deferred ? 1 : 0, pod.isGated ? 1 : 0, pod.reference.name)
  }
}
