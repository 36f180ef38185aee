import Coordination
import HookStatus
import Kubernetes
import PodContract

extension HookStore {
  /// What the store knows about a Pod.
  enum Role: Sendable {
    case holder
    /// The webhook's claim still waits for the Pod's sidecar.
    case claimant
    /// It is in the wait queue, or the queue is too long to tell.
    case waiter
    case absent
  }

  /// A wait queue of this length may be truncated.
  private static let longQueue = 100

  var resource: ResourceKind {
    if case .locks = self { .lock } else { .permit }
  }

  /// The store of the Pods' locks, if it keeps them in Leases.
  var lockLeases: LeaseLockStore? {
    if case .locks(let store) = self { store as? LeaseLockStore } else { nil }
  }

  func role(of pod: ManagedPod, deadline: Duration) async throws(StoreError) -> Role {
    let waiters: [Holder]
    switch self {
    case .locks(let store):
      let lock = try await store.inspect(pod.key, deadline: deadline)
      if let record = lock.owner?.record, pod.holds(record.token, record.holder) {
        return record.holder?.podUID == nil ? .claimant : .holder
      }
      waiters = lock.waiters
    case .semaphores(let store, _, _):
      // In this order, a Pod that gets a permit in between is not missed.
      waiters = try await store.waiters(pod.key, deadline: deadline)
      let permits = try await store.permits(pod.key, deadline: deadline)
      if let permit = permits.first(where: { pod.holds($0.token, $0.holder) }) {
        return permit.holder?.podUID == nil ? .claimant : .holder
      }
    }
    let isQueued = waiters.contains { $0.podUID == pod.reference.uid }
    return isQueued || waiters.count >= Self.longQueue ? .waiter : .absent
  }

  /// Releases what the stopped `pods` hold under `key`, and never what another Pod holds.
  ///
  /// - Returns: The Pods that still held a lock or permit.
  func release(
    _ key: NamespacedKey, heldBy pods: [ManagedPod], deadline: Duration
  ) async throws(StoreError) -> [ManagedPod] {
    switch self {
    case .locks(let store):
      let owner = try await store.inspect(key, deadline: deadline).owner
      guard let record = owner?.record,
        let pod = pods.first(where: { $0.hasAbandoned(record.token, record.holder) })
      else { return [] }
      // This does nothing if a sidecar has bound the lock to its Pod since it was read.
      let isReleased = try await store.release(
        key, token: record.token, podUID: record.holder?.podUID, deadline: deadline)
      return isReleased ? [pod] : []
    case .semaphores(let store, _, _):
      guard try await store.counts(key, deadline: deadline).inFlight > 0 else { return [] }
      let podsByUID = Dictionary(pods.map { ($0.reference.uid, $0) }) { $1 }
      let podsByTokenID = Dictionary(pods.map { ($0.claimID, $0) }) { $1 }
      var released: [ManagedPod] = []
      for permit in try await store.permits(key, deadline: deadline) {
        guard let holder = permit.holder,
          let pod = holder.podUID.map({ podsByUID[$0] }) ?? podsByTokenID[permit.token.publicID],
          pod.hasAbandoned(permit.token, holder)
        else { continue }
        let isReleased = try await store.release(
          key, token: permit.token, podUID: holder.podUID, deadline: deadline)
        if isReleased { released.append(pod) }
      }
      return released
    }
  }
}
