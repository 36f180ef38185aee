import JSON
import Kubernetes
import PodContract

/// The unfinished Pods without the sidecar, which are nearly all of a cluster. So it keeps only two hashes of
/// each, unless the Pod has the hook's annotations.
struct UnguardedPodIndex: Sendable {
  /// What is read from a Pod's metadata.
  struct Pod: Sendable {
    fileprivate let uid: String
    fileprivate let workload: Int?
    fileprivate let annotated: PodWithoutSidecar?

    /// A field that cannot be read counts as absent, so that one Pod cannot stop the watch of all others.
    init(_ object: JSONNode, of identity: HookIdentity) {
      let pod = try? KubernetesPod(object)
      uid = pod?.reference.uid ?? ""
      workload = (try? pod?.controller()).map(UnguardedPodIndex.hash)
      annotated = pod.flatMap { try? PodWithoutSidecar($0, of: identity) }
    }
  }

  private struct Pods {
    var annotated = KeyIndex<PodWithoutSidecar>()
    /// The hash of each Pod's workload, by the hash of its UID.
    var workloads: [Int: Int] = [:]
    /// How many Pods each workload has, by its hash.
    var counts: [Int: Int] = [:]

    /// Adds, replaces or removes a Pod, and returns the keys that it had and has.
    mutating func update(_ pod: Pod, exists: Bool) -> [NamespacedKey?] {
      if let old = workloads.removeValue(forKey: pod.uid.hashValue), let count = counts[old] {
        counts[old] = count > 1 ? count - 1 : nil
      }
      if exists, let workload = pod.workload {
        workloads[pod.uid.hashValue] = workload
        counts[workload, default: 0] += 1
      }
      guard exists, let new = pod.annotated else { return [annotated.remove(pod.uid)] }
      return [annotated.set(new, uid: pod.uid, key: new.key), new.key]
    }
  }

  private var current = Pods()
  /// What a list in progress has shown so far.
  private var listed: Pods?
  /// The hashes of the workloads of which a consistent read has found Pods that the watch has yet to show.
  private var foundByRead: Set<Int> = []

  /// The Pods that have the hook's annotations.
  var annotated: KeyIndex<PodWithoutSidecar> { current.annotated }

  /// False if no Pod of a workload is known. The Jobs of a namespace count as one workload, because
  /// a Pod does not name its CronJob.
  func mayHavePods(of workload: WorkloadReference) -> Bool {
    let hash = Self.hash(workload)
    return current.counts[hash] != nil || foundByRead.contains(hash)
  }

  /// Notes how many Pods of a workload a consistent read has found.
  mutating func note(_ count: Int, of workload: WorkloadReference) {
    let hash = Self.hash(workload)
    foundByRead.remove(hash)
    if count > 0, current.counts[hash] == nil { foundByRead.insert(hash) }
  }

  /// Returns the keys that a change concerns.
  mutating func apply(_ change: Reflector<Pod>.Change) -> [NamespacedKey?] {
    switch change {
    case .listStarted:
      listed = Pods()
      foundByRead = []
      return []
    case .listFinished:
      let earlierKeys = Array(current.annotated.byKey.keys)
      current = listed.take() ?? current
      return earlierKeys + current.annotated.byKey.keys
    case .upserted(let pod):
      if let workload = pod.workload { foundByRead.remove(workload) }
      return listed?.update(pod, exists: true) ?? current.update(pod, exists: true)
    case .deleted(let pod): return current.update(pod, exists: false)
    }
  }

  private static func hash(_ controller: WorkloadReference) -> Int {
    controller.kind == "Job" ? controller.namespace.hashValue : controller.workload.hashValue
  }
}
