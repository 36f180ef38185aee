about: Admission of guarded Pods, lock renewals and the lock store.
variables:
  namespace: hippocampus_build_info{component="exactly-one-pod-hook"}
  applications: lock_held
rows:
  - title: Webhooks in the selected namespaces
    panels:
      - title: Idle keys, missing Pods and unguarded Pods
        about: Keys for which nothing runs, controllers that lack Pods, annotated Pods without a sidecar, and guards that are off.
        unit: short
        queries:
          "nothing runs: {{exported_namespace}}/{{key}}": count by (exported_namespace, key) (key_running_pods{namespace=~"$namespace"} == 0 and on (instance) hippocampus_build_info{component="exactly-one-pod-hook"})
          "{{outcome}}: {{exported_namespace}}/{{key}}": max by (exported_namespace, key, outcome) (key_workloads_missing_pods{namespace=~"$namespace"} and on (instance) hippocampus_build_info{component="exactly-one-pod-hook"})
          "no sidecar: {{exported_namespace}}/{{key}}": max by (exported_namespace, key) (key_unguarded_pods{namespace=~"$namespace"} and on (instance) hippocampus_build_info{component="exactly-one-pod-hook"})
          "guard off: {{exported_namespace}}/{{key}}": max by (exported_namespace, key) (key_guard_off{namespace=~"$namespace"} and on (instance) hippocampus_build_info{component="exactly-one-pod-hook"})
      - title: Queue length
        about: Suspended Jobs and gated Pods that wait for each key.
        unit: short
        queries:
          "{{exported_namespace}}/{{key}}": max by (exported_namespace, key) (key_waiting_entries{namespace=~"$namespace"} and on (instance) hippocampus_build_info{component="exactly-one-pod-hook"})
      - title: Longest wait in the queue
        about: How long the oldest Job or gated Pod of each key has waited.
        unit: s
        queries:
          "{{exported_namespace}}/{{key}}": max by (exported_namespace, key) (key_oldest_waiting_seconds{namespace=~"$namespace"} and on (instance) hippocampus_build_info{component="exactly-one-pod-hook"})
      - title: Decisions
        about: Admissions by outcome. `taken` is a normal refusal, and `store_unavailable` is an error.
        unit: reqps
        stack: true
        queries:
          "{{outcome}}": sum by (outcome) (rate(admissions_total{namespace=~"$namespace"}[$__rate_interval]) and on (instance) hippocampus_build_info{component="exactly-one-pod-hook"}) > 0
      - title: Errors
        about: Pods refused because of the store, malformed reviews, failed requests of sidecars to the Lease store, and errors by store server.
        unit: cps
        queries:
          store unavailable: sum(rate(admissions_total{namespace=~"$namespace",outcome="store_unavailable"}[$__rate_interval]) and on (instance) hippocampus_build_info{component="exactly-one-pod-hook"})
          malformed: sum(rate(admission_malformed_requests_total{namespace=~"$namespace"}[$__rate_interval]) and on (instance) hippocampus_build_info{component="exactly-one-pod-hook"})
          "store API {{outcome}}": sum by (outcome) (rate(store_api_requests_total{namespace=~"$namespace",outcome!="ok"}[$__rate_interval]) and on (instance) hippocampus_build_info{component="exactly-one-pod-hook"})
          "{{node}}": sum by (node) (rate(lock_store_errors_total{namespace=~"$namespace"}[$__rate_interval]) and on (instance) hippocampus_build_info{component="exactly-one-pod-hook"})
      - title: Image lookups
        about: Lookups of a container's command in its registry. `stale` means that a saved command was used.
        unit: short
        queries:
          "{{outcome}}": sum by (outcome) (increase(image_lookups_total{namespace=~"$namespace"}[$__rate_interval]) and on (instance) hippocampus_build_info{component="exactly-one-pod-hook"})
      - title: Latency
        about: Time to decide on a guarded Pod. The API server's timeout is 5 s.
        unit: s
        queries:
          median: histogram_quantile(0.5, sum by (le) (rate(admission_duration_seconds_bucket{namespace=~"$namespace",outcome!="not_guarded"}[$__rate_interval]) and on (instance) hippocampus_build_info{component="exactly-one-pod-hook"}))
          p99: histogram_quantile(0.99, sum by (le) (rate(admission_duration_seconds_bucket{namespace=~"$namespace",outcome!="not_guarded"}[$__rate_interval]) and on (instance) hippocampus_build_info{component="exactly-one-pod-hook"}))
      - title: Saturation
        about: CPU cores used by each webhook replica. The manifests set a limit of one.
        unit: short
        queries:
          "{{pod}}": sum by (pod) (rate(process_cpu_seconds_total{namespace=~"$namespace"}[$__rate_interval]) and on (instance) hippocampus_build_info{component="exactly-one-pod-hook"})
  - title: Locks of the selected applications
    panels:
      - title: Pods
        about: Pods that hold a lock, and Pods that are waiting for one.
        unit: short
        stack: true
        queries:
          holding: sum(lock_held{namespace=~"$applications"})
          waiting: count(lock_held{namespace=~"$applications"} == 0)
      - title: Lease left at renewal
        about: The first percentile of the time left when a lock is renewed. Near zero, applications are about to be stopped.
        unit: s
        queries:
          "{{namespace}}": histogram_quantile(0.01, sum by (le, namespace) (rate(lock_time_left_seconds_bucket{namespace=~"$applications"}[$__rate_interval])))
      - title: Sidecar failures
        about: Failed renewals, renewals that bypassed the webhook, locks that were lost or given up, and sidecar restarts.
        unit: short
        queries:
          failed renewals: sum(increase(lock_renewal_failures_total{namespace=~"$applications"}[$__rate_interval]))
          direct renewals: sum(increase(lock_direct_renewals_total{namespace=~"$applications"}[$__rate_interval]))
          given up: sum(increase(lock_given_up_total{namespace=~"$applications"}[$__rate_interval]))
          "lost: {{reason}}": sum by (reason) (increase(lock_lost_total{namespace=~"$applications"}[$__rate_interval]))
          restarts: sum(changes(process_start_time_seconds{namespace=~"$applications"}[$__rate_interval]) and on (instance) lock_held)
      - title: Store latency
        about: The 99th percentile of the webhooks' commands, by store server.
        unit: s
        queries:
          "{{node}}": histogram_quantile(0.99, sum by (le, node) (rate(lock_store_duration_seconds_bucket{namespace=~"$namespace"}[$__rate_interval]) and on (instance) hippocampus_build_info{component="exactly-one-pod-hook"}))
  - title: Cleanup of stopped Pods
    panels:
      - title: Locks released by the webhook
        about: Locks that their sidecar could not release, by cause, and Pods that were evicted from dead nodes.
        unit: short
        queries:
          "{{cause}}": sum by (cause) (increase(controller_released_total{namespace=~"$namespace"}[$__rate_interval]) and on (instance) hippocampus_build_info{component="exactly-one-pod-hook"})
          evicted: sum(increase(controller_evicted_total{namespace=~"$namespace"}[$__rate_interval]) and on (instance) hippocampus_build_info{component="exactly-one-pod-hook"})
      - title: Cleanup leader
        about: Webhook replicas that lead the cleanup, which should be one, and failed watches of the API server.
        unit: short
        queries:
          webhooks: sum(controller_leader{namespace=~"$namespace"} and on (instance) hippocampus_build_info{component="exactly-one-pod-hook"})
          failures: sum(increase(controller_watch_failures_total{namespace=~"$namespace"}[$__rate_interval]) and on (instance) hippocampus_build_info{component="exactly-one-pod-hook"})
