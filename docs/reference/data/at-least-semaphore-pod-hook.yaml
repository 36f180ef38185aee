include: [hooks, process]
tables:
  Annotations:
    columns: [annotation, meaning]
    rows:
      at-least-semaphore-pod: "`\"true\"` guards the Pod. Any other value does not."
      key: "The name of the semaphore, at most 4096 bytes. Keys are scoped to the namespace."
      length: "The number of permits, from 1 to 100000, or to 200 with Leases."
      expiration: "Seconds until the semaphore's internal lock expires after a webhook crash, from 1 to 3600. Use 10. It does not affect how long a permit lasts."
      policy: "`deny` (default) refuses the Pod while no permit is free. `wait` admits and queues it."
      standby: "`ready` makes a waiting Pod a hot standby. The default is `unready`."
      unguarded-containers: "Comma-separated names of containers that may run at any time."
      image-commands: "JSON that replaces the registry look-up for containers without `command`."
      fence: "`restart-all` requests the fallback fence, for an image that must be PID 1."
metrics:
  at_least_semaphore_queue{namespace,key}: "free permits"
  at_least_semaphore_inflight{namespace,key}: "permits that Pods have, dead or alive"
  at_least_semaphore_length{namespace,key}: "the number of permits that was stated last"
  at_least_semaphore_reclaimed_total{namespace,key}: "permits taken from holders that gave no sign of life"
  at_least_semaphore_lost_total{namespace,key}: "holders that came back after that"
  at_least_semaphore_over_length_seconds_total{namespace,key}: "for how long such holders may have run while another had their permit, until they were told: the price of availability"
  permit_held: "1 while this Pod holds its permit, as far as its sidecar knows"
  permit_acquired_total: "Permits taken over or acquired."
  permit_released_total: "Permits released."
  permit_heartbeats_total: "Heartbeats that succeeded."
  permit_heartbeat_failures_total: "Heartbeats that failed with a store error."
  permit_lost_total: "permits that turned out to be reclaimed"
  permit_over_length_seconds_total: "seconds that the application kept running after the sidecar learned of a loss; only with the fences `liveness` and `none`"
  permit_sidecar_crashes_total: "starts of a sidecar whose application was running already"
