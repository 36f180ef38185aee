about: Admission of guarded Pods, the permits of each semaphore, and the sidecars that keep them.
variables:
  namespace: hippocampus_build_info{component="at-least-semaphore-pod-hook"}
  applications: permit_held
rows:
  - title: Webhook, in the chosen namespaces
    panels:
      - title: Decisions
        about: By outcome. `exhausted` is the hook at work, `store_unavailable` a fault.
        unit: reqps
        stack: true
        queries:
          "{{outcome}}": sum by (outcome) (rate(admissions_total{namespace=~"$namespace"}[$__rate_interval]) and on (instance) hippocampus_build_info{component="at-least-semaphore-pod-hook"}) > 0
      - title: Errors
        about: Pods refused because of the store, malformed reviews, failed requests of sidecars to the Lease store, and errors by store server.
        unit: cps
        queries:
          store unavailable: sum(rate(admissions_total{namespace=~"$namespace",outcome="store_unavailable"}[$__rate_interval]) and on (instance) hippocampus_build_info{component="at-least-semaphore-pod-hook"})
          malformed: sum(rate(admission_malformed_requests_total{namespace=~"$namespace"}[$__rate_interval]) and on (instance) hippocampus_build_info{component="at-least-semaphore-pod-hook"})
          "store API {{outcome}}": sum by (outcome) (rate(store_api_requests_total{namespace=~"$namespace",outcome!="ok"}[$__rate_interval]) and on (instance) hippocampus_build_info{component="at-least-semaphore-pod-hook"})
          "{{node}}": sum by (node) (rate(lock_store_errors_total{namespace=~"$namespace"}[$__rate_interval]) and on (instance) hippocampus_build_info{component="at-least-semaphore-pod-hook"})
      - title: Latency
        about: Of a decision about a guarded Pod, the wait for the lock around the semaphore included. The API server waits for 5 s.
        unit: s
        queries:
          median: histogram_quantile(0.5, sum by (le) (rate(admission_duration_seconds_bucket{namespace=~"$namespace",outcome!="not_guarded"}[$__rate_interval]) and on (instance) hippocampus_build_info{component="at-least-semaphore-pod-hook"}))
          99 %: histogram_quantile(0.99, sum by (le) (rate(admission_duration_seconds_bucket{namespace=~"$namespace",outcome!="not_guarded"}[$__rate_interval]) and on (instance) hippocampus_build_info{component="at-least-semaphore-pod-hook"}))
      - title: Saturation
        about: Cores that each webhook uses. The manifests allow one.
        unit: short
        queries:
          "{{pod}}": sum by (pod) (rate(process_cpu_seconds_total{namespace=~"$namespace"}[$__rate_interval]) and on (instance) hippocampus_build_info{component="at-least-semaphore-pod-hook"})
      - title: Ready
        about: Processes that take work, and those that live but do not, as `/readyz` says.
        unit: short
        stack: true
        queries:
          ready: sum(process_ready{namespace=~"$namespace"} and on (instance) hippocampus_build_info{component="at-least-semaphore-pod-hook"})
          not ready: count((process_ready{namespace=~"$namespace"} and on (instance) hippocampus_build_info{component="at-least-semaphore-pod-hook"}) == 0)
  - title: Permits, of the chosen applications
    panels:
      - title: Permits in use
        about: The share that Pods have, dead or alive. At 100 % others are refused or wait; above it a length was lowered.
        unit: percentunit
        queries:
          "{{exported_namespace}}/{{key}}": >-
            max by (exported_namespace, key) (at_least_semaphore_inflight{exported_namespace=~"$applications"})
            / max by (exported_namespace, key) (at_least_semaphore_length{exported_namespace=~"$applications"})
      - title: Taken for dead
        about: Permits taken from silent holders, and how many of these came back.
        unit: short
        queries:
          "reclaimed: {{exported_namespace}}/{{key}}": max by (exported_namespace, key) (increase(at_least_semaphore_reclaimed_total{exported_namespace=~"$applications"}[$__rate_interval])) > 0
          "came back: {{exported_namespace}}/{{key}}": max by (exported_namespace, key) (increase(at_least_semaphore_lost_total{exported_namespace=~"$applications"}[$__rate_interval])) > 0
      - title: One Pod too many
        about: For how long, counted when the holder that was taken for dead is back.
        unit: s
        queries:
          "{{exported_namespace}}/{{key}}": max by (exported_namespace, key) (increase(at_least_semaphore_over_length_seconds_total{exported_namespace=~"$applications"}[$__rate_interval])) > 0
      - title: Sidecars
        about: Pods that wait for a permit, and heartbeats that the store did not answer.
        unit: short
        queries:
          wait: count(permit_held{namespace=~"$applications"} == 0)
          failed heartbeats: sum(increase(permit_heartbeat_failures_total{namespace=~"$applications"}[$__rate_interval]))
  - title: Pods that have stopped, in the chosen namespaces
    panels:
      - title: Permits freed by the webhook
        about: Those whose sidecar could not give them back, by cause.
        unit: short
        queries:
          "{{cause}}": sum by (cause) (increase(reaper_released_total{namespace=~"$namespace"}[$__rate_interval]) and on (instance) hippocampus_build_info{component="at-least-semaphore-pod-hook"})
      - title: Pods that it watches
        about: One webhook does, for all.
        unit: short
        queries:
          Pods: sum(reaper_pods{namespace=~"$namespace"} and on (instance) hippocampus_build_info{component="at-least-semaphore-pod-hook"})
      - title: The one that watches
        about: Always one. Beside it how often the API server did not answer it.
        unit: short
        queries:
          webhooks: sum(reaper_leading{namespace=~"$namespace"} and on (instance) hippocampus_build_info{component="at-least-semaphore-pod-hook"})
          failures: sum(increase(reaper_watch_failures_total{namespace=~"$namespace"}[$__rate_interval]) and on (instance) hippocampus_build_info{component="at-least-semaphore-pod-hook"})
