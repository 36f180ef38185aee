import Kubernetes
import PodContract

/// The workloads that ask for the guard, by key and by the hash under which ``UnguardedPodIndex`` counts their Pods.
struct GuardRequestIndex: Sendable {
  private(set) var all = KeyIndex<GuardRequest>()
  /// By the hash of ``GuardRequest/workload``.
  private var entries: [Int: (uid: String, isDeleted: Bool)] = [:]

  /// The hashes of all workloads.
  var hashes: [Int] { Array(entries.keys) }

  /// The key that a workload names.
  func key(of workload: WorkloadReference) -> NamespacedKey? { self[workload.hashValue]?.key }

  /// The request of the workload with this hash.
  subscript(hash: Int) -> GuardRequest? { entries[hash].flatMap { all[uid: $0.uid] } }

  /// Adds, replaces or removes a workload's request, and returns the keys that this concerns.
  ///
  /// - Parameter isDeleted: Whether the workload is gone. Its request stays until ``didChangePods(of:hasPods:)``
  ///   says that its Pods are gone too.
  mutating func set(_ request: GuardRequest?, uid: String, isDeleted: Bool) -> [NamespacedKey?] {
    let oldKey = remove(uid)
    guard let request else { return [oldKey] }
    let hash = request.workload.hashValue
    // A deleted workload can have had the same name.
    let predecessorKey = entries[hash].flatMap { remove($0.uid) }
    entries[hash] = (uid, isDeleted)
    all.set(request, uid: uid, key: request.key)
    return [oldKey, predecessorKey, request.key]
  }

  /// Returns the key of the workload with this hash, and forgets a deleted one that has no Pods.
  mutating func didChangePods(of hash: Int, hasPods: Bool) -> NamespacedKey? {
    guard let (uid, isDeleted) = entries[hash] else { return nil }
    return isDeleted && !hasPods ? remove(uid) : all[uid: uid]?.key
  }

  private mutating func remove(_ uid: String) -> NamespacedKey? {
    if let old = all[uid: uid] { entries[old.workload.hashValue] = nil }
    return all.remove(uid)
  }
}
