import HookController
import ServiceKit
import StoreAccess

extension MetricCatalog {
  /// The metrics of both webhooks.
  static let webhook = MetricCatalog(
    help: helpTexts.merging(ControllerMetrics.helpTexts) { $1 }.merging(StoreFactory.metricHelp) {
      $1
    })

  private static let helpTexts = [
    "admissions_total": "Admission decisions, by outcome.",
    "admission_duration_seconds": "Time from the request to the decision, by outcome.",
    "admission_malformed_requests_total": "Requests that were not a valid AdmissionReview.",
    "admission_unauthenticated_requests_total": "Requests that did not have the secret path.",
    "image_lookups_total": "Lookups of an image's command in its registry, by outcome.",
    "store_api_requests_total": "Requests of sidecars to the store API, by operation and outcome.",
    "sidecar_tokens_available":
      "With Leases, 0 if sidecars get no tokens, or none that the API server accepts.",
    "locks_with_delayed_failover": "Locks whose holder and witness are both silent.",
    "controller_wakes_total": "Times that a workload was woken to create its missing Pods.",
    "key_running_pods": "Running applications of a key that a Pod, a Job or a Deployment wants.",
    "key_workloads_missing_pods":
      "Workloads that are missing Pods, by whether the key is the cause.",
    "key_waiting_entries": "Jobs and Pods in the queue of a key that have not started yet.",
    "key_oldest_waiting_seconds": "Time since the oldest of those joined the queue.",
    "key_unguarded_pods": "Pods that have the hook's annotations but no sidecar.",
    "key_guard_off": "1 while the guard of a key is turned off.",
    "webhook_replicas_share_node": "1 if all replicas are on one node, and another could run one.",
    "at_least_semaphore_queue": "Free permits of a semaphore.",
    "at_least_semaphore_inflight": "Permits of a semaphore that Pods hold.",
    "at_least_semaphore_length": "The most recently set number of permits.",
    "at_least_semaphore_reclaimed_total": "Permits reclaimed after missed renewals.",
    "at_least_semaphore_lost_total": "Holders that tried to renew a reclaimed permit.",
    "at_least_semaphore_over_length_seconds_total":
      "Time that a holder kept running after its permit was reclaimed and reissued.",
  ]
}
