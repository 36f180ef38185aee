package import ServiceKit

extension MetricCatalog {
  /// The metrics of the webhooks and their sidecars.
  package static let hooks = MetricCatalog(help: helpTexts.merging(ReaperMetrics.helpTexts) { $1 })

  private static let helpTexts = [
    "admissions_total": "Admission decisions, by outcome.",
    "admission_duration_seconds": "Time from the request to the decision, by outcome.",
    "admission_malformed_requests_total": "Requests that were not a valid AdmissionReview.",
    "image_lookups_total": "Lookups of an image's command in its registry, by outcome.",
    "store_api_requests_total": "Requests of sidecars to the store API, by operation and outcome.",
    "lock_store_errors_total": "Failed commands, by store server.",
    "lock_store_duration_seconds": "Command latency, by store server.",
    "lock_held": "1 while this Pod holds its lock.",
    "lock_acquired_total": "Locks taken over or acquired.",
    "lock_renewed_total": "Renewals that succeeded.",
    "lock_renewal_failures_total": "Renewals that failed with a store error.",
    "lock_released_total": "Locks released.",
    "lock_lost_total": "Locks lost, by reason.",
    "lock_sidecar_crashes_total": "Sidecar restarts while the application was running.",
    "lock_time_left_seconds": "Time until the lock would have expired, at each renewal.",
    "at_least_semaphore_queue": "Free permits of a semaphore.",
    "at_least_semaphore_inflight": "Permits of a semaphore that Pods hold.",
    "at_least_semaphore_length": "The most recently set number of permits.",
    "at_least_semaphore_reclaimed_total": "Permits reclaimed after missed heartbeats.",
    "at_least_semaphore_lost_total": "Holders that sent a heartbeat for a reclaimed permit.",
    "at_least_semaphore_over_length_seconds_total":
      "Time that a holder kept running after its permit was reclaimed and reissued.",
    "permit_held": "1 while this Pod holds its permit.",
    "permit_acquired_total": "Permits taken over or acquired.",
    "permit_heartbeats_total": "Heartbeats that succeeded.",
    "permit_heartbeat_failures_total": "Heartbeats that failed with a store error.",
    "permit_lost_total": "Permits lost because they were reclaimed.",
    "permit_released_total": "Permits released.",
    "permit_sidecar_crashes_total": "Sidecar restarts while the application was running.",
  ]
}
