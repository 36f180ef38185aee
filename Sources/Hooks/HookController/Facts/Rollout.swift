import HookFacts
import Kubernetes

/// What one key has of one Deployment.
struct Rollout {
  let workload: WorkloadReference
  /// Nil if its present template lacks the key.
  private(set) var deployment: GuardedWorkload?
  /// Its ReplicaSets that want Pods with the key. The oldest comes first.
  private(set) var revisions: [GuardedWorkload] = []
  /// Its Pods that have not ended, in the order of their names.
  private(set) var pods: [ManagedPod] = []

  /// The ReplicaSet with the Deployment's template. Nil while the two watches disagree about that.
  var current: GuardedWorkload? {
    guard let deployment, deployment.isObserved else { return nil }
    return revisions.last.flatMap { $0.revision == deployment.revision ? $0 : nil }
  }

  /// The older ReplicaSets that are known to work. The one that was available last comes last.
  var fallbacks: [GuardedWorkload] {
    revisions.dropLast().filter { $0.isProven(among: revisions) }
      .sorted { $0.availableRevision ?? 0 < $1.availableRevision ?? 0 }
  }

  /// Whether a later template has replaced that of a ReplicaSet.
  func isSuperseded(_ revision: GuardedWorkload) -> Bool {
    revision != revisions.last || deployment?.revision ?? .max > revision.revision ?? 0
  }

  /// Whether a ReplicaSet has an available Pod whose application runs. Its status also counts standbys and
  /// placeholders.
  func isAvailable(_ revision: GuardedWorkload) -> Bool {
    let ready = pods(of: revision.workload).filter(\.isReady)
    let serving = ready.count(where: \.isReadyHolder)
    return serving > 0 && revision.availableCount > ready.count - serving
  }

  /// Notes that a ReplicaSet has been available, before its label shows that.
  mutating func setAvailableRevision(_ number: Int, ofRevisionAt index: Int) {
    revisions[index].availableRevision = number
  }

  /// The Pods of a ReplicaSet that are not terminating.
  func pods(of controller: WorkloadReference) -> [ManagedPod] {
    pods.filter { $0.controller == controller && !$0.isBeingDeleted }
  }

  /// Returns one for each Deployment that has a Pod with the key, or wants one.
  static func all(in view: KeyView) -> [Rollout] {
    var all: [WorkloadReference: Rollout] = [:]
    for each in view.workloads.sorted(by: { $0.revision ?? 0 < $1.revision ?? 0 }) {
      if each.kind == .deployment {
        all[each.workload, default: Rollout(workload: each.workload)].deployment = each
      } else if each.kind == .replicaSet, let owner = each.owner, owner.kind == "Deployment" {
        all[owner, default: Rollout(workload: owner)].revisions.append(each)
      }
    }
    let pods = view.pods.filter { !$0.hasEnded && $0.deployment != nil }
    for pod in pods.sorted(by: { $0.reference.name < $1.reference.name }) {
      guard let owner = pod.deployment else { continue }
      all[owner, default: Rollout(workload: owner)].pods.append(pod)
    }
    // Kubernetes rolls these out. They are in the view only because they lack a Pod.
    for (owner, rollout) in all where rollout.deployment == nil {
      all[owner]?.revisions.removeAll(where: \.isInitOnly)
    }
    return all.values.sorted { $0.workload.name < $1.workload.name }
  }
}
