import HookFacts
import JSON
import Kubernetes
import PodContract

/// The unfinished Pods without the sidecar, which are nearly all of a cluster. So it keeps only three hashes of
/// each, unless the Pod has the hook's annotations.
struct UnguardedPodIndex: Sendable {
  /// What is read from a Pod's metadata.
  struct Pod: Sendable {
    let uid: String
    fileprivate let owners: Owners?
    fileprivate let annotated: PodWithoutSidecar?

    /// A field that cannot be read counts as absent, so that one Pod cannot stop the watch of all others.
    init(_ object: JSONNode, of identity: HookIdentity) {
      let pod = try? KubernetesPod(object)
      uid = pod?.reference.uid ?? ""
      let controller = try? pod?.controller()
      // The name of a ReplicaSet without a Deployment has no hash.
      let isBare = controller?.kind == "ReplicaSet" && (try? pod?.label("pod-template-hash")) == nil
      let owner = controller.map { isBare ? $0 : $0.templateOwner }
      owners = controller.flatMap { controller in
        owner.map { Owners(workload: UnguardedPodIndex.hash(controller), owner: $0.hashValue) }
      }
      annotated = pod.flatMap {
        try? PodWithoutSidecar($0, metadata: object.field("metadata"), owner: owner, of: identity)
      }
    }
  }

  fileprivate struct Owners {
    /// See ``UnguardedPodIndex/mayHavePods(of:)``.
    let workload: Int
    /// The workload whose template the Pod comes from.
    let owner: Int
  }

  private struct Pods {
    var annotated = KeyIndex<PodWithoutSidecar>()
    /// By the hash of each Pod's UID.
    var owners: [Int: Owners] = [:]
    /// How many Pods there are for each ``Owners/workload``, and for each ``Owners/owner``.
    var counts: [Int: Int] = [:]
    var ownerCounts: [Int: Int] = [:]

    /// Adds, replaces or removes a Pod, and returns the keys that it had and has.
    mutating func update(_ pod: Pod, exists: Bool) -> [NamespacedKey?] {
      if let old = owners.removeValue(forKey: pod.uid.hashValue) { add(-1, to: old) }
      if exists, let new = pod.owners {
        owners[pod.uid.hashValue] = new
        add(1, to: new)
      }
      guard exists, let new = pod.annotated else { return [annotated.remove(pod.uid)] }
      return [annotated.set(new, uid: pod.uid, key: new.key), new.key]
    }

    private mutating func add(_ count: Int, to owners: Owners) {
      func add(to total: inout Int?) { total = total == -count ? nil : (total ?? 0) + count }
      add(to: &counts[owners.workload])
      add(to: &ownerCounts[owners.owner])
    }
  }

  private var current = Pods()
  /// What a list in progress has shown so far.
  private var listed: Pods?
  /// The hashes of the workloads of which a consistent read has found Pods that the watch has yet to show.
  private var foundByRead: Set<Int> = []

  /// The workloads that ask for the guard.
  private(set) var requests = GuardRequestIndex()
  /// Whether a list of the Pods has ever been completed.
  private(set) var isSynced = false

  /// The Pods that have the hook's annotations.
  var annotated: KeyIndex<PodWithoutSidecar> { current.annotated }

  /// False if no Pod of a workload is known. The Jobs of a namespace count as one workload, because
  /// a Pod does not name its CronJob.
  func mayHavePods(of workload: WorkloadReference) -> Bool {
    let hash = Self.hash(workload)
    return current.counts[hash] != nil || foundByRead.contains(hash)
  }

  /// The Pods that name a key of their own namespace, or whose workloads do.
  func holders(of key: NamespacedKey) -> [WorkloadReference: Int] {
    var counts: [WorkloadReference: Int] = [:]
    for pod in annotated[key] { counts[pod.owner, default: 0] += 1 }
    for request in requests.all[key] {
      if let count = current.ownerCounts[request.workload.hashValue] {
        counts[request.workload] = count
      }
    }
    return counts
  }

  /// The request of a known Pod's workload.
  func request(for pod: Pod) -> GuardRequest? {
    current.owners[pod.uid.hashValue].flatMap { requests[$0.owner] }
  }

  /// See ``GuardRequestIndex/set(_:uid:isDeleted:)``.
  mutating func setRequest(_ request: GuardRequest?, uid: String, isDeleted: Bool)
    -> [NamespacedKey?]
  {
    let keys = requests.set(request, uid: uid, isDeleted: isDeleted)
    return keys + [request.flatMap { didChangePods(of: $0.workload.hashValue) }]
  }

  private mutating func didChangePods(of owner: Int) -> NamespacedKey? {
    requests.didChangePods(of: owner, hasPods: current.ownerCounts[owner] != nil)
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
      isSynced = true
      let requestedKeys = requests.hashes.map { didChangePods(of: $0) }
      return requestedKeys + (earlierKeys + current.annotated.byKey.keys).map(Optional.some)
    case .upserted(let pod):
      if let workload = pod.owners?.workload { foundByRead.remove(workload) }
      return listed?.update(pod, exists: true) ?? update(pod, exists: true)
    case .deleted(let pod): return update(pod, exists: false)
    }
  }

  private mutating func update(_ pod: Pod, exists: Bool) -> [NamespacedKey?] {
    let old = current.owners[pod.uid.hashValue]?.owner
    let new = exists ? pod.owners?.owner : nil
    let changed = old == new ? [] : [old, new].compactMap(\.self)
    let keys = current.update(pod, exists: exists)
    return keys + changed.map { didChangePods(of: $0) }
  }

  private static func hash(_ controller: WorkloadReference) -> Int {
    controller.kind == "Job" ? controller.namespace.hashValue : controller.workload.hashValue
  }
}
