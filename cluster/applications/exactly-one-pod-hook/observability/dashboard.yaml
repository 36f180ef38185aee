about: Admission of guarded Pods, the store of the locks, and the sidecars that keep them.
variables:
  namespace: hippocampus_build_info{component="exactly-one-pod-hook"}
  applications: lock_held
rows:
  - title: Webhook, in the chosen namespaces
    panels:
      - title: Decisions
        about: By outcome. `taken` is the hook at work, `store_unavailable` a fault.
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
      - title: Latency
        about: Of a decision about a guarded Pod. The API server waits for 5 s.
        unit: s
        queries:
          median: histogram_quantile(0.5, sum by (le) (rate(admission_duration_seconds_bucket{namespace=~"$namespace",outcome!="not_guarded"}[$__rate_interval]) and on (instance) hippocampus_build_info{component="exactly-one-pod-hook"}))
          99 %: histogram_quantile(0.99, sum by (le) (rate(admission_duration_seconds_bucket{namespace=~"$namespace",outcome!="not_guarded"}[$__rate_interval]) and on (instance) hippocampus_build_info{component="exactly-one-pod-hook"}))
      - title: Saturation
        about: Cores that each webhook uses. The manifests allow one.
        unit: short
        queries:
          "{{pod}}": sum by (pod) (rate(process_cpu_seconds_total{namespace=~"$namespace"}[$__rate_interval]) and on (instance) hippocampus_build_info{component="exactly-one-pod-hook"})
      - title: Ready
        about: Processes that take work, and those that live but do not, as `/readyz` says.
        unit: short
        stack: true
        queries:
          ready: sum(process_ready{namespace=~"$namespace"} and on (instance) hippocampus_build_info{component="exactly-one-pod-hook"})
          not ready: count((process_ready{namespace=~"$namespace"} and on (instance) hippocampus_build_info{component="exactly-one-pod-hook"}) == 0)
  - title: Locks, of the chosen applications
    panels:
      - title: Pods
        about: Those that hold their lock, and those that wait for it.
        unit: short
        stack: true
        queries:
          hold: sum(lock_held{namespace=~"$applications"})
          wait: count(lock_held{namespace=~"$applications"} == 0)
      - title: Lease left at renewal
        about: The least of 1 % of renewals. Near 0 applications are about to be stopped.
        unit: s
        queries:
          "{{namespace}}": histogram_quantile(0.01, sum by (le, namespace) (rate(lock_lease_left_seconds_bucket{namespace=~"$applications"}[$__rate_interval])))
      - title: Trouble
        about: Renewals that the store did not answer, locks lost without the fence restart-all, and sidecars that started anew.
        unit: short
        queries:
          failed renewals: sum(increase(lock_renewal_failures_total{namespace=~"$applications"}[$__rate_interval]))
          "lost: {{reason}}": sum by (reason) (increase(lock_lost_total{namespace=~"$applications"}[$__rate_interval]))
          starts: sum(changes(process_start_time_seconds{namespace=~"$applications"}[$__rate_interval]) and on (instance) lock_held)
      - title: Store, as the webhooks see it
        about: Time that each member takes for 99 % of commands.
        unit: s
        queries:
          "{{node}}": histogram_quantile(0.99, sum by (le, node) (rate(lock_store_duration_seconds_bucket{namespace=~"$namespace"}[$__rate_interval]) and on (instance) hippocampus_build_info{component="exactly-one-pod-hook"}))
  - title: Pods that have stopped, in the chosen namespaces
    panels:
      - title: Locks freed by the webhook
        about: Those whose sidecar could not give them back, by cause. `deleted` are Pods that ran while another held their lock.
        unit: short
        queries:
          "{{cause}}": sum by (cause) (increase(reaper_released_total{namespace=~"$namespace"}[$__rate_interval]) and on (instance) hippocampus_build_info{component="exactly-one-pod-hook"})
          deleted: sum(increase(reaper_usurped_pods_total{namespace=~"$namespace"}[$__rate_interval]) and on (instance) hippocampus_build_info{component="exactly-one-pod-hook"})
      - title: Pods that it watches
        about: One webhook does, for all.
        unit: short
        queries:
          Pods: sum(reaper_pods{namespace=~"$namespace"} and on (instance) hippocampus_build_info{component="exactly-one-pod-hook"})
      - title: The one that watches
        about: Always one. Beside it how often the API server did not answer it.
        unit: short
        queries:
          webhooks: sum(reaper_leading{namespace=~"$namespace"} and on (instance) hippocampus_build_info{component="exactly-one-pod-hook"})
          failures: sum(increase(reaper_watch_failures_total{namespace=~"$namespace"}[$__rate_interval]) and on (instance) hippocampus_build_info{component="exactly-one-pod-hook"})
