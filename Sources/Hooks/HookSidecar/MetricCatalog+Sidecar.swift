import ServiceKit
import StoreAccess

extension MetricCatalog {
  /// The metrics of both sidecars.
  static let sidecar = MetricCatalog(help: helpTexts.merging(StoreFactory.metricHelp) { $1 })

  private static let helpTexts = [
    "lock_held": "1 while this Pod holds its lock.",
    "lock_acquired_total": "Locks taken over or acquired.",
    "lock_renewed_total": "Renewals that succeeded.",
    "lock_renewal_failures_total": "Renewals that failed with a store error.",
    "lock_direct_renewals_total": "Renewals at the API server, because the webhook failed.",
    "lock_witnessed": "With an outage tolerance, 1 while a witness promises this Pod its lock.",
    "lock_released_total": "Locks released.",
    "lock_given_up_total": "Locks passed to a waiting Pod, because the application could not run.",
    "lock_lost_total": "Locks lost, by reason.",
    "lock_sidecar_crashes_total": "Sidecar restarts while the application was running.",
    "lock_time_left_seconds": "Time until the lock would have expired, at each renewal.",
    "permit_held": "1 while this Pod holds its permit.",
    "permit_acquired_total": "Permits taken over or acquired.",
    "permit_renewed_total": "Renewals that succeeded.",
    "permit_renewal_failures_total": "Renewals that failed with a store error.",
    "permit_lost_total": "Permits lost because they were reclaimed.",
    "permit_released_total": "Permits released.",
    "permit_given_up_total":
      "Permits passed to a waiting Pod, because the application could not run.",
    "permit_sidecar_crashes_total": "Sidecar restarts while the application was running.",
  ]
}
