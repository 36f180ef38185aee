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
          summary: All webhooks of at-least-semaphore-pod-hook in {{ $labels.namespace }} are down
          description: >-
            No guarded Pod can be created. Running Pods are not affected. Run:
            kubectl -n {{ $labels.namespace }} get pods
          runbook: docs/troubleshooting.md#the-api-server-reports-failed-calling-webhook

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
          summary: The webhooks in {{ $labels.namespace }} cannot reach the store server {{ $labels.node }}
          description: >-
            No guarded Pod can start, unless this is one of several lock servers. Running Pods are not affected.
            Restore the server with its data. With Leases, check the API server and the webhook's permissions.
          runbook: docs/troubleshooting.md#the-store-is-unavailable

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
          summary: Guarded Pods in {{ $labels.namespace }} cannot reach the store ({{ $value }} affected)
          description: >-
            Their applications keep running while other Pods take their permits, so too many Pods can run. If
            AtLeastSemaphoreStoreAway is firing too, start there. Otherwise, check the namespace's NetworkPolicies,
            DNS and service mesh.
          runbook: docs/troubleshooting.md#a-sidecar-cannot-reach-the-store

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
            Check the resource that the semaphore protects. Then find out why a running Pod missed its heartbeats,
            such as an overloaded node or a network failure.
          runbook: docs/troubleshooting.md#permit-lost-and-none-is-free

      - alert: AtLeastSemaphoreCertificateExpires
        expr: |
          min by (namespace) (certificate_expiry_timestamp_seconds and on (instance) hippocampus_build_info{component="at-least-semaphore-pod-hook"}) - time() < 2 * 86400
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: The certificate of the webhook in {{ $labels.namespace }} expires in {{ $value | humanizeDuration }}
          description: >-
            Once it expires, no guarded Pod can be created. Read the webhook's log to see why renewal fails. With
            cert-manager, run: kubectl -n {{ $labels.namespace }} describe certificate
          runbook: docs/troubleshooting.md#the-webhooks-certificate-is-about-to-expire

      - alert: AtLeastSemaphoreNotReady
        expr: |
          min by (namespace, pod) (process_ready and on (instance) hippocampus_build_info{component="at-least-semaphore-pod-hook"}) == 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: The webhook {{ $labels.namespace }}/{{ $labels.pod }} is not ready
          description: >-
            If no other replica is ready, no guarded Pod can be created. The log has the reason. Run:
            kubectl -n {{ $labels.namespace }} logs {{ $labels.pod }}
          runbook: docs/troubleshooting.md#a-webhook-is-not-ready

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
          summary: The webhooks in {{ $labels.namespace }} are not watching Pods
          description: >-
            The permits of killed Pods stay held until they expire, and holder labels are not updated. Check the API
            server, the store and the webhook's permission to watch Pods.
          runbook: docs/troubleshooting.md#pods-could-not-be-watched

      - alert: AtLeastSemaphoreHolderLabelFailing
        expr: |
          sum by (namespace) (increase(reaper_label_failures_total[2m]) and on (instance) hippocampus_build_info{component="at-least-semaphore-pod-hook"}) > 0
        for: 3m
        labels:
          severity: critical
        annotations:
          summary: The webhooks in {{ $labels.namespace }} cannot update the holder label
          description: >-
            A Service that selects the label may send traffic to a standby, or to no Pod. The log has the key and
            the API server's response. Run:
            kubectl -n {{ $labels.namespace }} logs -l app.kubernetes.io/name=at-least-semaphore-pod-hook --tail=-1
          runbook: docs/troubleshooting.md#could-not-update-the-holder-label

      - alert: AtLeastSemaphoreReplicasShareNode
        expr: |
          max by (namespace) (webhook_replicas_share_node and on (instance) hippocampus_build_info{component="at-least-semaphore-pod-hook"}) == 1
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: All webhooks in {{ $labels.namespace }} run on one node, although another could run one
          description: >-
            If that node fails, no guarded Pod is replaced until the webhooks have moved. To spread them, run:
            kubectl -n {{ $labels.namespace }} rollout restart deployment/at-least-semaphore-pod-hook
          runbook: docs/troubleshooting.md#the-webhooks-replicas-share-a-node
