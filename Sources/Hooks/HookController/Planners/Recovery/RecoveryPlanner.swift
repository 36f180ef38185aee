import Kubernetes

/// Frees the key of Pods that cannot use it, and has those Pods replaced. It takes nothing from a Pod that may
/// still run its application.
///
/// Its steps run at three points of a pass, because what frees the key is urgent, and a label `failing` must not
/// replace another planner's directive. docs/design/controller.md follows a Pod on a dead node through them.
struct RecoveryPlanner: Sendable {
  private var release = ReleaseRule()
  private var unusedClaims = UnusedClaimRule()
  private var notices = NoticeRule()
  private var eviction = EvictionRule()
  private var outdatedPods = OutdatedPodRule()
  private var diskPlacement = DiskPlacementRule()
  private var diskRelease = DiskReleaseRule()
  private var condition = ConditionRule()
  private var reminders = LabelReminderRule()

  /// Releases the grants of Pods that have stopped, and the claims that no Pod can use.
  mutating func freeKey(with applier: inout some RuleApplier) async {
    await applier.apply(&release)
    await applier.apply(&unusedClaims)
  }

  /// Warns the sidecars on unready nodes, and deletes the Pods that can never run again.
  mutating func replacePods(
    with applier: inout some RuleApplier, adding findings: inout KeyFindings
  ) async {
    await applier.apply(&notices)
    await applier.apply(&eviction)
    await applier.apply(&outdatedPods)
    for (pod, problem) in eviction.unfenced {
      findings.problems[WorkloadReference(.pod, pod)] = problem
    }
  }

  /// Keeps new Pods away from revoked mounts, and has the disks of dead nodes follow them.
  mutating func moveDisks(with applier: inout some RuleApplier, adding findings: inout KeyFindings)
    async
  {
    await applier.apply(&diskPlacement)
    await applier.apply(&diskRelease)
    for (pod, problem) in diskPlacement.waiting {
      findings.problems[WorkloadReference(.pod, pod)] = problem
    }
    for (pod, node) in diskRelease.waiting {
      guard let reason = diskRelease.refusals[node] else { continue }
      findings.problems[WorkloadReference(.pod, pod)] = .diskNotReleased(node: node, reason: reason)
    }
  }

  /// Makes the Pods yield whose applications cannot run or have finished, and sees that labels arrive.
  mutating func labelPods(with applier: inout some RuleApplier) async {
    await applier.apply(&condition)
    await applier.apply(&reminders)
  }
}
