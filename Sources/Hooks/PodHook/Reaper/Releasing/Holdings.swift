import Coordination
import Kubernetes

/// What Pods hold in a store, for somebody who knows that they have stopped.
protocol Holdings: Sendable {
  /// What is held, in events: "lock".
  var noun: String { get }

  /// Frees what these Pods hold of one key, and nothing that another holds.
  /// - Returns: those that held something still.
  func release(
    _ key: NamespacedKey, heldBy pods: [ManagedPod], deadline: Duration
  ) async throws(StoreError) -> [ManagedPod]
}

struct LockHoldings: Holdings {
  let store: any LockStore

  var noun: String { "lock" }

  func release(
    _ key: NamespacedKey, heldBy pods: [ManagedPod], deadline: Duration
  ) async throws(StoreError) -> [ManagedPod] {
    let owner = try await store.inspect(key, podUID: nil, deadline: deadline).owner
    guard let record = owner?.record,
      let pod = pods.first(where: { $0.holds(record.token, record.holder) })
    else { return [] }
    // Changes nothing if the claim was taken over just now, by whichever Pod.
    let isReleased = try await store.release(
      key, token: record.token, podUID: record.holder?.podUID, deadline: deadline)
    return isReleased ? [pod] : []
  }
}

struct PermitHoldings: Holdings {
  let store: any SemaphoreStore

  var noun: String { "permit" }

  func release(
    _ key: NamespacedKey, heldBy pods: [ManagedPod], deadline: Duration
  ) async throws(StoreError) -> [ManagedPod] {
    guard try await store.counts(key, deadline: deadline).inFlight > 0 else { return [] }
    let byUID = Dictionary(pods.map { ($0.reference.uid, $0) }) { $1 }
    let byClaim = Dictionary(pods.map { ($0.claimID, $0) }) { $1 }
    var released: [ManagedPod] = []
    for permit in try await store.permits(key, deadline: deadline) {
      guard let holder = permit.holder,
        let pod = holder.podUID.map({ byUID[$0] }) ?? byClaim[permit.token.publicID],
        pod.holds(permit.token, holder)
      else { continue }
      let isReleased = try await store.release(
        key, token: permit.token, podUID: holder.podUID, deadline: deadline)
      if isReleased { released.append(pod) }
    }
    return released
  }
}
