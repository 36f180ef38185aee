package import Coordination
package import Core
package import PodContract
package import ServiceKit
package import ServiceLifecycle

/// The operator view: a status page and JSON API for the locks or semaphores in the store. It reads
/// the store only while it runs.
package protocol OperatorViewService: Service {
  /// The page's list of events, to which the webhook adds its admissions.
  var events: RecentEvents { get }

  /// Adds the page at `/` and the JSON API under `/api/`, unless `access` is `off`.
  func addRoutes(to routes: inout MonitorRoutes, for access: ViewAccess)
}

/// Creates the operator view of the lock hook.
///
/// - Parameter replica: The name of this webhook Pod.
package func makeOperatorView(
  of locks: any LockStore, identity: HookIdentity, replica: String, time: any TimeSource
) -> any OperatorViewService {
  OperatorView(identity, replica: replica, .locks, .locks(locks), stores: [locks], time: time)
}

/// Creates the operator view of the semaphore hook.
///
/// - Parameters:
///   - locks: The webhook's lock store. Only its health is shown.
///   - history: The recent usage, which the caller records.
///   - replica: The name of this webhook Pod.
package func makeOperatorView(
  of permits: any SemaphoreStore, locks: any LockStore, history: PermitHistory,
  identity: HookIdentity, replica: String, time: any TimeSource
) -> any OperatorViewService {
  OperatorView(
    identity, replica: replica, .semaphores, .semaphores(permits), stores: [permits, locks],
    permitLifetime: permits.staleAfter, history: history, time: time)
}
