tables:
  Annotations:
    rows:
      standby: "`ready` makes a waiting Pod report Ready, and implies `policy: wait`. The default is `unready`."
      start-timeout: "Seconds from 0 to 86400 for which a queued Job or a gated Pod keeps its turn while it runs no application. With 0 it is never overtaken. The default is 300. Of two hooks' values, the longer applies."
      unguarded-containers: "Comma-separated names of containers that may run at any time. If that leaves only init containers, the key is held only while they run."
      image-commands: "Replaces the registry lookup. JSON by container name, with optional fields: `{\"web\": {\"entrypoint\": [\"/start\"], \"cmd\": [\"serve\"], \"stopSignal\": \"SIGQUIT\"}}`. Each hook reads its own."
  Labels:
    note: "The webhook sets these Pod labels. They have the same prefix as the annotations."
    columns: [Label, Meaning]
    rows:
      managed: "`\"true\"` on every guarded Pod."
      lock-id: "The `ID` in the sidecar's probe paths."
      queue: "`waiting` on a Job that the webhook has suspended or a Pod that it has gated, and `admitted` afterwards. A Job that has begun has `started`, and the webhook never suspends it again. The scheduling gate has the same name, also in a rolling update."
      holder: "`\"true\"` on a holder with `standby: ready`. Use it only in Service selectors."
      condition: "`deferred` while the Pod waits for its workload's unguarded Pods or for its turn in a rolling update, `failing` while the application cannot run, `withdrawn` while the Pod or its Job has given way in the queue, its revision has failed or its guarded containers have ended for good, `last-run` while a new revision's Pod has had the key for 15 seconds and is not available, so that a crash falls back at once, or `unreachable` just before the Pod is evicted from a dead node."
  Endpoints:
    columns: [Path, Served by, Response]
    rows:
      /lock: [sidecar, "JSON with `key`, `held`, `fencingToken` and `expiresAt`."]
      /held/ID: [sidecar, "200 while the Pod is a holder, otherwise 503. With `?CONTAINER,…`, their applications must also have outlasted their start: half a second if they are at rest, or else a second and 200 ms of CPU time."]
      /connected/ID: [sidecar, "200 once the sidecar has reached the store. A standby that replaces an unguarded Pod is Ready only then."]
      /startupz/ID: [sidecar, "200 once the application may start, otherwise 503."]
      /metrics: ["sidecar, and webhook on port 8080", "Prometheus metrics."]
      /healthz: ["webhook on port 8081", "200 while the process runs."]
      /readyz: ["webhook on port 8081", "200 if the certificate, the secret path, the store, the queue of Jobs and the semaphore's limits are usable, otherwise 503 with the reason. The last replica also gets 503 while the only node for it is drained. The path counts only at startup, and so does the store with Leases."]
      /: ["webhook on port 8081", "The operator's page. The parameter `window` is `5m`, `1h` or `24h`."]
  Exit codes:
    note: "The supervisor uses these codes in a guarded container. Otherwise it passes on the application's exit code."
    columns: [Code, Meaning]
    rows:
      42: "The application was fenced."
      43: "Only in the sidecar of a lock: the Pod is outdated."
      75: "The wait has ended. The container restarts so that its probes and `postStart` hook run from the beginning."
      126: "The command is not executable."
      127: "The command was not found."
metrics:
  admissions_total{outcome,allowed}: "Admission decisions. The allowed outcomes are `not_guarded`, `granted`, `waiting`, `reinvoked` and `dry_run`. Refusals are `taken` or `exhausted` (nothing is free), `throttled` (the namespace is over a limit), `requeued` (the Pod's Job has given way), `store_unavailable`, `cannot_fence`, `copied`, `windows`, `ambiguous` (unreadable Pod), `misconfigured` (both hooks share keys) and `invalid_…` (bad annotation)."
  admission_duration_seconds{outcome}: "Time taken by one admission decision."
  admission_malformed_requests_total: "Requests that were not a valid AdmissionReview."
  admission_unauthenticated_requests_total: "Requests that did not have the secret path. They come from other clients, or from the API server after a failed call."
  lock_store_errors_total{node}: "Failed store requests, by server. With Leases, `node` is `leases` in the webhook and `webhook` in a sidecar."
  lock_store_duration_seconds{node}: "Latency of store requests, by server."
  store_api_requests_total{operation,outcome}: "Requests from sidecars to the webhook, with Leases. The outcome is `ok`, `invalid`, `unauthenticated`, `forbidden`, `throttled` or `unavailable` (the API server failed)."
  sidecar_tokens_available: "With Leases, 0 if sidecars get no tokens from the webhook, or none that the API server accepts."
  controller_wakes_total: "Times that the leader woke a workload to create its missing Pods."
  key_running_pods{namespace,key}: "Running applications of each key that a Pod, a queued Job or a workload wants. After a crash, an application counts only once it is Ready. Only the leader reports it."
  key_workloads_missing_pods{namespace,key,outcome}: "Workloads that have been missing guarded Pods for 20 seconds, on the leader. The outcome is `taken` or `exhausted` if the hook refuses them because nothing is free, and otherwise `other`."
  key_unguarded_pods{namespace,key}: "Pods that have the hook's annotations but no sidecar. Only the leader reports it."
  key_guard_off{namespace,key}: "1 while `guard off` has given the key to an unguarded Pod. Only the leader reports it."
  key_waiting_entries{namespace,key}: "Jobs and gated Pods that wait in the queue of each key. Only the leader reports it, and only while something waits."
  key_oldest_waiting_seconds{namespace,key}: "How long the oldest of those has waited."
  webhook_replicas_share_node: "1 if all replicas are on one node, and another node could run one."
  controller_leader: "1 on the webhook replica that is the controller's leader."
  controller_pods: "Guarded Pods that the leader looks after."
  controller_released_total{cause}: "Locks or permits that the controller released. The Pod was `stopped`, `unbound` (deleted before scheduling, or unschedulable), `refused` (by its kubelet) or `unclaimed` (never created)."
  controller_watch_failures_total: "Failed requests to list or watch Pods, workloads, PriorityClasses, admission policies and Nodes."
  controller_label_failures_total: "Failed requests to change the label `holder` or `condition`."
  controller_evicted_total: "Pods that were deleted from unreachable nodes after their locks had expired. Holders of permits are not evicted."
  image_lookups_total{outcome}: "Registry lookups. The outcome is `resolved`, `stale` (the last known digest was used), `invalid`, `blocked` (by the SSRF protection), `denied`, `not_found`, `unavailable` or `timeout`."
  certificate_expiry_timestamp_seconds: "When the serving certificate expires, as Unix time."
  certificate_reloads_total: "Successful reloads of the serving certificate."
  certificate_reload_failures_total: "Failed reloads of the serving certificate."
