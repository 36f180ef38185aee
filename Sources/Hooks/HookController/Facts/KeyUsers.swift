import HookFacts
import Kubernetes
import PodContract

/// The Pods and workloads that a key's planners and reports look after.
///
/// Those that need the key only to start are left to Kubernetes. So such a Pod is left out once it has started, and
/// its workload unless that lacks a Pod. Both stay in a Deployment that also has Pods which keep the key, because
/// those must hand it over.
struct KeyUsers {
  let pods: [ManagedPod]
  let workloads: [GuardedWorkload]
  /// The Pods that are left out.
  let settledPods: [ManagedPod]

  init(pods: [ManagedPod], workloads: [GuardedWorkload]) {
    // A handover can leave a label that only its rollout removes.
    let steered = pods.filter { $0.need == .whileItRuns || $0.condition?.forbidsStart == true }
    let keepers = Set(
      steered.filter { !$0.hasEnded }.compactMap(\.deployment)
        + workloads.filter { !$0.isInitOnly }.map { $0.owner ?? $0.workload })
    func isSettled(_ pod: ManagedPod) -> Bool {
      // The queue follows a Job's Pods to their end, and a planner must remove its label.
      pod.need == .over && !pod.canComplete && pod.condition == nil && !pod.hasEnded
        && pod.deployment.map(keepers.contains) != true
    }
    self.pods = pods.filter { !isSettled($0) }
    settledPods = pods.filter(isSettled)
    self.workloads = workloads.filter {
      !$0.isInitOnly || $0.lacksPod || keepers.contains($0.owner ?? $0.workload)
    }
  }
}
