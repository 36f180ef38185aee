include: [hooks, process]
tables:
  Annotations:
    note: "Set these on the Pod template, with the prefix `at-least-semaphore-pod-hook.kaidotio.github.io/`. With `--variant v`, put `v.` in front. The first three are required."
    columns: [Annotation, Meaning]
    rows:
      at-least-semaphore-pod: "`\"true\"` guards the Pod, and `\"false\"` does not. Any other value is refused."
      key: "The name of the semaphore, at most 4096 bytes. Keys are scoped to the namespace, unless a limit in the chart's values has `sharedWith`. In a StatefulSet, `$(POD_NAME)` stands for the Pod's name. Any other `$(…)` is refused, and so is that one in any other Pod."
      length: "The number of permits, from 1 to 100000, or to 200 with Leases. It is optional, and ignored, for a key in the chart's `semaphore.limits`."
      expiration: "From 1 to 3600. The default is 10. It does not affect how long a permit lasts. With permits in Redis, the semaphore's internal lock expires 5 seconds after a webhook crash, or after this many if that is less."
      policy: "`deny` refuses the Pod while no permit is free. `wait` admits and queues it. The default is `wait` for Jobs, for the new Pods of a rolling update and for Pods that guard only init containers, and otherwise `deny`."
  Endpoints:
    note: "The sidecar listens on port 65530, or the next lower free port. In a `hostNetwork` Pod it has no TCP port."
    rows:
      /api/v1/semaphores: ["webhook on port 8081", "The output of `status -o json`. Parameters: `key` (exact), `filter` (substring) and `limit` (default 100, at most 1000)."]
  Events:
    note: "The webhook records these Events on Pods and Jobs if it runs with `--enable-controller`."
    columns: [Reason, Meaning]
    rows:
      WaitingForPermit: "The Pod or Job is waiting for a permit. The Event names the holders."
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
      PermitAcquired: "The application can start."
      PermitLost: "The application was fenced."
      PermitReleased: "The webhook released the permit of a stopped Pod."
      PermitGivenUp: "The application could not run, so the permit went to a waiting Pod."
metrics:
  at_least_semaphore_queue{namespace,key}: "Free permits. Every replica reports the same `at_least_semaphore_…` values, so aggregate them with `max`."
  at_least_semaphore_inflight{namespace,key}: "Permits in use, including those of dead Pods that have not been reclaimed."
  at_least_semaphore_length{namespace,key}: "The current number of permits."
  at_least_semaphore_reclaimed_total{namespace,key}: "Permits reclaimed from holders that sent no heartbeat."
  at_least_semaphore_lost_total{namespace,key}: "Holders that returned after their permit was reclaimed."
  at_least_semaphore_over_length_seconds_total{namespace,key}: "Seconds for which a returning holder may have run while another Pod had its permit."
  permit_held: "Sidecar: 1 while this Pod holds its permit, as far as the sidecar knows."
  permit_acquired_total: "Sidecar: permits acquired."
  permit_released_total: "Sidecar: permits released."
  permit_renewed_total: "Sidecar: successful renewals."
  permit_renewal_failures_total: "Sidecar: renewals that failed with a store error."
  permit_lost_total: "Sidecar: permits that were reclaimed from this Pod."
  permit_given_up_total: "Sidecar: permits passed to a waiting Pod, because the application could not run."
  permit_sidecar_crashes_total: "Sidecar: restarts while the application was running."
