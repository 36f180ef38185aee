import Coordination
import HookFacts
import Kubernetes

/// Finds the hot standbys that admission has put on trial, and that would now keep their rollout from finishing.
enum TrialStandbys {
  /// Returns the waiting ones whose replacements admission would make Ready.
  static func toReplace(in rollout: Rollout, _ view: KeyView) throws(KeyView.Query) -> [ManagedPod]
  {
    let waiting = rollout.pods.filter { $0.isOnTrial && $0.isStaying && $0.stage != .started }
    guard let capacity = waiting.first?.capacity, let record = try view.record(allowsCached: true),
      record.usedCount >= capacity
    else { return [] }
    let isKeyLost = record.isFilledByOthers(
      than: rollout.workload, among: view.pods, issuer: view.issuer)
    return waiting.filter { pod in
      let revision = rollout.revisions.first { $0.workload == pod.controller }
      let isAlone = rollout.pods.allSatisfy { $0.controller == pod.controller }
      let hasPassed = revision.map(rollout.isAvailable) == true
      return (hasPassed || isAlone || isKeyLost) && record.role(of: pod) != .holder
    }
  }
}
