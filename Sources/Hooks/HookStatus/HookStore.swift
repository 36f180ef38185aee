package import Coordination
package import Core
package import PodContract

/// The stores in which an admission webhook keeps its locks or semaphores.
package enum HookStore: Sendable {
  case locks(any LockStore)
  /// The permits, the locks for leader election and Redis, and recent usage for the status page.
  case semaphores(any SemaphoreStore, locks: any LockStore, history: PermitHistory)

  package var lockStore: any LockStore {
    switch self {
    case .locks(let store), .semaphores(_, let store, _): store
    }
  }

  /// Creates the status page and JSON API of these stores.
  ///
  /// - Parameters:
  ///   - replica: The name of this webhook Pod.
  ///   - queue: Returns the suspended Jobs and gated Pods.
  package func operatorView(
    identity: HookIdentity, replica: String, time: any TimeSource,
    queue: @escaping @Sendable () -> QueueSnapshot = QueueSnapshot.init
  ) -> any OperatorViewService {
    switch self {
    case .locks(let locks):
      return OperatorView(
        identity, replica: replica, .locks, .locks(locks).adding(queue), stores: [locks], time: time
      )
    case .semaphores(let permits, let locks, let history):
      return OperatorView(
        identity, replica: replica, .semaphores, .semaphores(permits).adding(queue),
        stores: [permits, locks],
        permitLifetime: permits.staleAfter, history: history, time: time)
    }
  }
}
