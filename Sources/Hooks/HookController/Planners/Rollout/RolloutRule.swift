import HookFacts
import Kubernetes
import PodContract

/// Takes each Deployment of a key one step through its release. A ``RolloutMachine`` decides that step.
struct RolloutRule: KeyRule {
  /// What adoptions hold back. Its planner sets this before each decision.
  var adoptionHolds = RolloutHolds()
  /// Includes ``adoptionHolds``.
  private(set) var holds = RolloutHolds()
  private var availability = AvailabilityLabels()
  private var machines: [WorkloadReference: RolloutMachine] = [:]

  mutating func decide(_ view: KeyView) throws(KeyView.Query) -> Decision {
    var step = RolloutStep(holds: adoptionHolds)
    // Until the lists are complete, `AdoptionRule` holds all Pods back.
    if view.hasAllPods, view.hasAllWorkloads {
      let known = exchange(&machines, with: [:])
      for rollout in availability.update(Rollout.all(in: view), now: view.now, &step.decision) {
        let isActive =
          Self.isInProgress(rollout) || adoptionHolds.adoptions.contains(rollout.workload)
        // The last step sees a rollback that has removed the other revision at once.
        guard var machine = known[rollout.workload] ?? (isActive ? RolloutMachine() : nil) else {
          continue
        }
        try machine.advance(rollout, view, &step)
        if isActive || machine.hasPodsToReplace { machines[rollout.workload] = machine }
      }
    }
    holds = step.holds
    return step.decision
  }

  mutating func didPerform(_ action: KeyAction, now: Duration) {
    guard case .post(let notice) = action else { return }
    for workload in machines.keys { machines[workload]?.didPost(notice, now: now) }
  }

  private static func isInProgress(_ rollout: Rollout) -> Bool {
    let hasBarredPod = rollout.pods.contains { $0.condition?.forbidsStart == true }
    let hasUnreadyStandby = rollout.pods.contains { $0.isOnTrial && !$0.isReady }
    return rollout.revisions.count > 1 || rollout.deployment?.hasOldPods == true || hasBarredPod
      || hasUnreadyStandby
  }
}

/// What the machines of a key's Deployments want in one pass.
struct RolloutStep {
  var decision = Decision()
  var holds: RolloutHolds
}
