include: [hooks, process]
tables:
  Annotations:
    columns: [annotation, meaning]
    rows:
      exactly-one-pod: "`\"true\"` guards the Pod. Any other value does not."
      key: "The name of the lock, at most 4096 bytes. Keys are scoped to the namespace."
      expiration: "Seconds from the last renewal until the lock expires, from 1 to 31536000. Values below 10, or below 60 with Leases, cause a warning."
      policy: "`deny` (default) refuses the Pod while another Pod holds the lock. `wait` admits and queues it."
      standby: "`ready` makes a waiting Pod a hot standby. The default is `unready`."
      unguarded-containers: "Comma-separated names of containers that may run at any time."
      image-commands: "JSON that replaces the registry look-up for containers without `command`."
      fence: "`restart-all` requests the fallback fence, for an image that must be PID 1."
      fencing-token: "Written by the webhook if it acquired the lock at admission. See [Fencing tokens](#fencing-tokens)."
metrics:
  lock_held: "1 while this Pod holds its lock"
  lock_acquired_total: "Locks taken over or acquired."
  lock_released_total: "Locks released."
  lock_renewed_total: "Renewals that succeeded."
  lock_renewal_failures_total: "Renewals that failed with a store error."
  lock_lease_left_seconds: "histogram of what was left of the lease at a renewal"
  lock_lost_total{reason}: "lost locks: `expiring` (not renewed in time), `taken` (gone or held by another Pod) or `absent` (the sidecar was down for longer than its lease). With the fence `restart-all`, the sidecar usually exits before this is scraped"
  lock_sidecar_crashes_total: "starts of a sidecar whose application was running already"
