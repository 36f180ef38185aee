include: [hooks, process]
tables:
  Annotations:
    note: "Set these on the Pod template, with the prefix `exactly-one-pod-hook.kaidotio.github.io/`. With `--variant v`, put `v.` in front. The first three are required."
    columns: [Annotation, Meaning]
    rows:
      exactly-one-pod: "`\"true\"` guards the Pod, and `\"false\"` does not. Any other value is refused."
      key: "The name of the lock, at most 4096 bytes. Keys are scoped to the namespace. In a StatefulSet, `$(POD_NAME)` stands for the Pod's name. Any other `$(…)` is refused, and so is that one in any other Pod."
      expiration: "Seconds from the last renewal until the lock expires, from 1 to 31536000. With Leases, it is reduced to at most 3600. Values above 3600, below 10, or below 60 with Leases and no witness, cause a warning."
      outage-tolerance: "With Leases, seconds from 0 to the webhook's `--outage-tolerance-seconds`, which is the default. The Pod outlasts an outage of the API server of about five sixths of this. If it fails together with its witness, the failover takes up to this long."
      policy: "`deny` refuses the Pod while another Pod holds the lock. `wait` admits and queues it. The default is `wait` for Jobs, for the new Pods of a rolling update and for Pods that guard only init containers, and otherwise `deny`."
      excluded-nodes: "Set by the webhook. The nodes that a Pod is kept off, because they may still have its disk mounted."
      fencing-token: "Set by the webhook at admission, and never updated. Read `HIPPOCAMPUS_FENCING_TOKEN` or `/lock` instead."
  Endpoints:
    note: "The sidecar listens on port 65531, or the next lower free port. In a `hostNetwork` Pod it has no TCP port."
    rows:
      /api/v1/locks: ["webhook on port 8081", "The output of `status -o json`. Parameters: `key` (exact), `filter` (substring) and `limit` (default 100, at most 1000)."]
  Events:
    note: "The webhook records these Events on Pods and Jobs if it runs with `--enable-controller`."
    columns: [Reason, Meaning]
    rows:
      WaitingForLock: "The Pod or Job is waiting for the lock. The Event names the holder."
      HolderNeverEnds: "The Job or gated Pod waits behind holders with `restartPolicy: Always`. The Event names them."
      CannotStart: "The Job or gated Pod has its turn, but a Pod is missing or does not run. The Event has the last warning of Kubernetes, and the time at which it gives way."
      Requeued: "The Job or gated Pod ran no application within its `start-timeout`, and has given way."
      CannotUpdate: "The API server refused the webhook's update of the Job or gated Pod. The Event has its message."
      Paused: "The Job has `parallelism: 0`, so the queue skips it."
      ExceedsLimit: "The Indexed Job runs more Pods at once than its key allows."
      WaitingForUnguardedPods: "Pods that should have the key run without it, in this or another workload. The Event names them."
      NotGuarded: "The Pod or workload names the key or the opt-in, but runs without the sidecar."
      SupervisorNotVisible: "The container runtime hides the application from the sidecar, so it does not start."
      StoreUnreachable: "The sidecar runs, but has not reached the store."
      SidecarCAObsolete: "The sidecar trusts none of the webhook's present CAs. Delete the Pod."
      LockAcquired: "The application can start."
      LockLost: "The application was fenced."
      LockReleased: "The webhook released the lock of a stopped Pod."
      LockGivenUp: "The application could not run, so the lock went to a waiting Pod."
      PodOutdated: "Another Pod may have had the lock since this one ran, so its application stays stopped."
      NodeUnreachable: "The webhook deleted the Pod, because its node is unreachable and its lock has expired."
metrics:
  lock_held: "Sidecar: 1 while this Pod holds its lock."
  lock_acquired_total: "Sidecar: locks acquired."
  lock_released_total: "Sidecar: locks released."
  lock_renewed_total: "Sidecar: successful renewals."
  lock_witnessed: "Sidecar: with an outage tolerance, 1 while a witness promises this Pod its lock."
  locks_with_delayed_failover: "Locks whose holder and witness are both silent."
  lock_direct_renewals_total: "Sidecar: with Leases, renewals at the API server, because the webhook failed or was slow."
  lock_given_up_total: "Sidecar: locks passed to a waiting Pod, because the application could not run."
  lock_renewal_failures_total: "Sidecar: attempts to renew that failed or timed out."
  lock_time_left_seconds: "Sidecar: time left until expiry at each renewal."
  lock_lost_total{reason}: "Sidecar: locks lost. The reason is `expiring` (not renewed in time), `taken` (gone or held by another Pod) or `absent` (the sidecar was down too long)."
  lock_sidecar_crashes_total: "Sidecar: restarts while the application was running."
