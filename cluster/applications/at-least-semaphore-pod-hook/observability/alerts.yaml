# Prometheus alerting rules. See docs/how-to/monitoring.md for setup and prerequisites.
groups:
  - name: at-least-semaphore-pod-hook
    rules:
      - alert: AtLeastSemaphoreWebhookGone
        expr: |
          count by (namespace) (last_over_time(hippocampus_build_info{component="at-least-semaphore-pod-hook"}[1d]))
          unless
          count by (namespace) (hippocampus_build_info{component="at-least-semaphore-pod-hook"})
        for: 3m
        labels:
          severity: critical
        annotations:
          summary: No webhook of at-least-semaphore-pod-hook is left in {{ $labels.namespace }}
          description: >-
            No guarded Pod can be created in the cluster; those that run go on. Look at the Pods first:
            kubectl -n {{ $labels.namespace }} get pods
          runbook: cluster/applications/at-least-semaphore-pod-hook/README.md#alerts

      - alert: AtLeastSemaphoreStoreAway
        # The webhook checks the store periodically, so this fires even when no Pods are created.
        expr: |
          sum by (namespace, node) (increase(lock_store_errors_total[3m]) and on (instance) hippocampus_build_info{component="at-least-semaphore-pod-hook"}) > 0
          unless
          sum by (namespace, node) (increase(lock_store_duration_seconds_count[3m]) and on (instance) hippocampus_build_info{component="at-least-semaphore-pod-hook"}) > 0
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.node }} gives the webhooks in {{ $labels.namespace }} no answer"
          description: >-
            No guarded Pod can start, unless this is one of several servers for the locks; those that run
            go on. Restore the server with its data. With Leases, check the API server and the webhook's rights.
          runbook: cluster/applications/at-least-semaphore-pod-hook/README.md#alerts

      - alert: AtLeastSemaphorePodsCutOff
        expr: |
          count by (namespace) (
            sum by (namespace, pod) (increase(lock_store_errors_total[5m]) and on (instance) permit_held) > 0
            unless
            sum by (namespace, pod) (increase(lock_store_duration_seconds_count[5m]) and on (instance) permit_held) > 0
          )
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: "Guarded Pods in {{ $labels.namespace }} that cannot reach the store of their permits: {{ $value }}"
          description: >-
            Their applications run on, and others get their permits: soon more may run than allowed. If
            AtLeastSemaphoreStoreAway fires too, begin there; else look at what is between these Pods and
            the store: network policies, DNS, the mesh.
          runbook: cluster/applications/at-least-semaphore-pod-hook/README.md#alerts

      - alert: AtLeastSemaphoreOverLength
        # All replicas report the same totals.
        expr: |
          max by (exported_namespace, key) (increase(at_least_semaphore_over_length_seconds_total[30m])) > 60
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: More Pods ran than {{ $labels.exported_namespace }}/{{ $labels.key }} has permits, for {{ $value | humanizeDuration }}
          description: >-
            What the semaphore protects had too many users: see whether it has suffered. Then look for the
            node or the network that kept a living Pod silent.
          runbook: cluster/applications/at-least-semaphore-pod-hook/README.md#alerts

      - alert: AtLeastSemaphoreCertificateExpires
        expr: |
          min by (namespace) (certificate_expiry_timestamp_seconds and on (instance) hippocampus_build_info{component="at-least-semaphore-pod-hook"}) - time() < 2 * 86400
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: The certificate of the webhook in {{ $labels.namespace }} expires in {{ $value | humanizeDuration }}
          description: >-
            From then on no guarded Pod can be created. It should have been renewed a month before its
            end: read the log of the webhook, or with cert-manager run
            kubectl -n {{ $labels.namespace }} describe certificate
          runbook: cluster/applications/at-least-semaphore-pod-hook/README.md#alerts

      - alert: AtLeastSemaphoreNotReady
        expr: |
          min by (namespace, pod) (process_ready and on (instance) hippocampus_build_info{component="at-least-semaphore-pod-hook"}) == 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "A webhook takes no work: {{ $labels.namespace }}/{{ $labels.pod }}"
          description: >-
            The other webhooks admit guarded Pods meanwhile; without another, nobody does. Its /readyz says what is missing.
          runbook: cluster/applications/at-least-semaphore-pod-hook/README.md#alerts

      - alert: AtLeastSemaphoreReaperAway
        # No replica is the leader, or the leader cannot reach the API server.
        expr: |
          max by (namespace) (reaper_leading and on (instance) hippocampus_build_info{component="at-least-semaphore-pod-hook"}) == 0
          or
          sum by (namespace) (increase(reaper_watch_failures_total[15m]) and on (instance) hippocampus_build_info{component="at-least-semaphore-pod-hook"}) >= 5
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: Nobody frees what dead Pods held, for the webhooks in {{ $labels.namespace }}
          description: >-
            The next Pod starts only when the lease of the one before has ended, and holder labels are not
            updated. The log of the webhooks says what is missing: mostly the API server, or the right to read Pods.
          runbook: cluster/applications/at-least-semaphore-pod-hook/README.md#alerts

      - alert: AtLeastSemaphoreHolderLabelFailing
        expr: |
          sum by (namespace) (increase(reaper_label_failures_total[2m]) and on (instance) hippocampus_build_info{component="at-least-semaphore-pod-hook"}) > 0
        for: 3m
        labels:
          severity: critical
        annotations:
          summary: The webhooks in {{ $labels.namespace }} cannot update the holder label
          description: >-
            A Service that selects the label may send traffic to a standby, or to no Pod. The log names the key
            and the API server's response: kubectl -n {{ $labels.namespace }} logs -l app.kubernetes.io/name=at-least-semaphore-pod-hook --tail=-1
          runbook: cluster/applications/at-least-semaphore-pod-hook/README.md#alerts
