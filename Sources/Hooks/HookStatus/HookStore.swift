package import Coordination
import Core
package import HookStatus
import PodContract

/// The stores in which an admission webhook keeps its locks or semaphores.
package enum HookStore: Sendable {
  case locks(any LockStore)
  /// The permits, the locks for leader election and Redis, and recent usage for the status page.
  case semaphores(any SemaphoreStore, locks: any LockStore, history: PermitHistory)

  var lockStore: any LockStore {
    switch self {
    case .locks(let store), .semaphores(_, let store, _): store
    }
  }

  /// - Parameter replica: The name of this webhook Pod.
  func operatorView(
    identity: HookIdentity, replica: String, time: any TimeSource
  ) -> any OperatorViewService {
    switch self {
    case .locks(let locks):
      makeOperatorView(of: locks, identity: identity, replica: replica, time: time)
    case .semaphores(let permits, let locks, let history):
      makeOperatorView(
        of: permits, locks: locks, history: history, identity: identity, replica: replica,
        time: time)
    }
  }
}
