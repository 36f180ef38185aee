about: Admission of guarded Pods, permit usage and sidecar renewals.
variables:
  namespace: hippocampus_build_info{component="at-least-semaphore-pod-hook"}
  applications: permit_held
rows:
  - title: Webhooks in the selected namespaces
    panels:
      - title: Idle keys, missing Pods and unguarded Pods
        about: Keys for which nothing runs, controllers that lack Pods, annotated Pods without a sidecar, and guards that are off.
        unit: short
        queries:
          "nothing runs: {{exported_namespace}}/{{key}}": count by (exported_namespace, key) (key_running_pods{namespace=~"$namespace"} == 0 and on (instance) hippocampus_build_info{component="at-least-semaphore-pod-hook"})
          "{{outcome}}: {{exported_namespace}}/{{key}}": max by (exported_namespace, key, outcome) (key_workloads_missing_pods{namespace=~"$namespace"} and on (instance) hippocampus_build_info{component="at-least-semaphore-pod-hook"})
          "no sidecar: {{exported_namespace}}/{{key}}": max by (exported_namespace, key) (key_unguarded_pods{namespace=~"$namespace"} and on (instance) hippocampus_build_info{component="at-least-semaphore-pod-hook"})
          "guard off: {{exported_namespace}}/{{key}}": max by (exported_namespace, key) (key_guard_off{namespace=~"$namespace"} and on (instance) hippocampus_build_info{component="at-least-semaphore-pod-hook"})
      - title: Queue length
        about: Suspended Jobs and gated Pods that wait for each key.
        unit: short
        queries:
          "{{exported_namespace}}/{{key}}": max by (exported_namespace, key) (key_waiting_entries{namespace=~"$namespace"} and on (instance) hippocampus_build_info{component="at-least-semaphore-pod-hook"})
      - title: Longest wait in the queue
        about: How long the oldest Job or gated Pod of each key has waited.
        unit: s
        queries:
          "{{exported_namespace}}/{{key}}": max by (exported_namespace, key) (key_oldest_waiting_seconds{namespace=~"$namespace"} and on (instance) hippocampus_build_info{component="at-least-semaphore-pod-hook"})
      - title: Decisions
        about: Admissions by outcome. `exhausted` is a normal refusal, and `store_unavailable` is an error.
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
      - title: Image lookups
        about: Lookups of a container's command in its registry. `stale` means that a saved command was used.
        unit: short
        queries:
          "{{outcome}}": sum by (outcome) (increase(image_lookups_total{namespace=~"$namespace"}[$__rate_interval]) and on (instance) hippocampus_build_info{component="at-least-semaphore-pod-hook"})
      - title: Latency
        about: Time to decide on a guarded Pod, including the wait for the semaphore's internal lock. The API server's timeout is 5 s.
        unit: s
        queries:
          median: histogram_quantile(0.5, sum by (le) (rate(admission_duration_seconds_bucket{namespace=~"$namespace",outcome!="not_guarded"}[$__rate_interval]) and on (instance) hippocampus_build_info{component="at-least-semaphore-pod-hook"}))
          p99: histogram_quantile(0.99, sum by (le) (rate(admission_duration_seconds_bucket{namespace=~"$namespace",outcome!="not_guarded"}[$__rate_interval]) and on (instance) hippocampus_build_info{component="at-least-semaphore-pod-hook"}))
      - title: Saturation
        about: CPU cores used by each webhook replica. The manifests set a limit of one.
        unit: short
        queries:
          "{{pod}}": sum by (pod) (rate(process_cpu_seconds_total{namespace=~"$namespace"}[$__rate_interval]) and on (instance) hippocampus_build_info{component="at-least-semaphore-pod-hook"})
  - title: Permits of the selected applications
    panels:
      - title: Permits in use
        about: The share of permits that are held, including stale ones. At 100%, new Pods are refused or wait. It exceeds 100% after the length is lowered.
        unit: percentunit
        queries:
          "{{exported_namespace}}/{{key}}": >-
            max by (exported_namespace, key) (at_least_semaphore_inflight{exported_namespace=~"$applications"})
            / max by (exported_namespace, key) (at_least_semaphore_length{exported_namespace=~"$applications"})
      - title: Reclaimed permits
        about: Permits reclaimed after missed renewals, and holders that later reconnected.
        unit: short
        queries:
          "reclaimed: {{exported_namespace}}/{{key}}": max by (exported_namespace, key) (increase(at_least_semaphore_reclaimed_total{exported_namespace=~"$applications"}[$__rate_interval])) > 0
          "reconnected: {{exported_namespace}}/{{key}}": max by (exported_namespace, key) (increase(at_least_semaphore_lost_total{exported_namespace=~"$applications"}[$__rate_interval])) > 0
      - title: Time over the limit
        about: How long more Pods ran than the limit allows. It is recorded when the holder of a reclaimed permit reconnects.
        unit: s
        queries:
          "{{exported_namespace}}/{{key}}": max by (exported_namespace, key) (increase(at_least_semaphore_over_length_seconds_total{exported_namespace=~"$applications"}[$__rate_interval])) > 0
      - title: Sidecars
        about: Pods that are waiting for a permit, and failed renewals.
        unit: short
        queries:
          waiting: count(permit_held{namespace=~"$applications"} == 0)
          failed renewals: sum(increase(permit_renewal_failures_total{namespace=~"$applications"}[$__rate_interval]))
  - title: Cleanup of stopped Pods
    panels:
      - title: Permits released by the webhook
        about: Permits that their sidecar could not release, by cause.
        unit: short
        queries:
          "{{cause}}": sum by (cause) (increase(controller_released_total{namespace=~"$namespace"}[$__rate_interval]) and on (instance) hippocampus_build_info{component="at-least-semaphore-pod-hook"})
      - title: Cleanup leader
        about: Webhook replicas that lead the cleanup, which should be one, and failed watches of the API server.
        unit: short
        queries:
          webhooks: sum(controller_leader{namespace=~"$namespace"} and on (instance) hippocampus_build_info{component="at-least-semaphore-pod-hook"})
          failures: sum(increase(controller_watch_failures_total{namespace=~"$namespace"}[$__rate_interval]) and on (instance) hippocampus_build_info{component="at-least-semaphore-pod-hook"})
