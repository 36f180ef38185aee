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
