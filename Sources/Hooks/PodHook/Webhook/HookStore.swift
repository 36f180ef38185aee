package import Coordination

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
}
