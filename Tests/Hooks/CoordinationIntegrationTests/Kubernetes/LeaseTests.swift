import Coordination
import PodContract
import Testing

/// The tests that are specific to the Lease stores.
///
/// They are nested in one suite, and so run in one process, to share one kube-apiserver.
@Suite(.sharedAPIServer, .serialized) enum LeaseTests {
  static let key = NamespacedKey(namespace: "team", key: "lease")
  static let holder = Holder.pod("a", uid: "u1")
  /// The TTL that `take` and `extend` request.
  static let ttl = Duration.seconds(300)
}

extension LeaseReplica {
  /// Tries to acquire ``LeaseTests/key`` for a second Pod.
  func contend(as waiter: Waiter? = nil) async throws -> LockAcquisition {
    try await locks.acquire(
      LeaseTests.key, as: .pod(waiter?.id ?? "b", uid: waiter?.id ?? "u2"), ttl: LeaseTests.ttl,
      waiter: waiter, deadline: later)
  }
}
