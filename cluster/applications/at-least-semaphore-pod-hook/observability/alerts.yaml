# Prometheus alerting rules. See docs/how-to/monitoring.md for setup and prerequisites.
#
# The label `namespace` is that of the team that can act. Alerts for an application's namespace stay silent while the
# webhooks or their store are down, so that one cause pages one team.
groups:
  - name: at-least-semaphore-pod-hook
    rules:
      - alert: AtLeastSemaphoreWebhookGone
        expr: |
          count by (namespace) (last_over_time(hippocampus_build_info{component="at-least-semaphore-pod-hook"}[1d]))
          unless
          count by (namespace) (process_ready == 1 and on (instance) hippocampus_build_info{component="at-least-semaphore-pod-hook"})
          unless on (namespace) ALERTS{alertname="AtLeastSemaphoreStoreAway"}
        for: 3m
        labels:
          severity: critical
        annotations:
          summary: No webhook of at-least-semaphore-pod-hook in {{ $labels.namespace }} is ready
          description: >-
            Holders keep running, but no guarded Pod can be created, and no queued Job starts.
            Run: kubectl -n {{ $labels.namespace }} get pods
          runbook_url: https://github.com/OWNER/REPOSITORY/blob/main/docs/troubleshooting.md#no-webhook-is-ready

      - alert: AtLeastSemaphoreWebhookUnreachable
        # The API server has refused Pods for lack of a response, or its calls for workloads keep failing, and the
        # ready webhooks have seen no Pod.
        expr: |
          count by (namespace) (process_ready == 1 and on (instance) hippocampus_build_info{component="at-least-semaphore-pod-hook"})
          and on (namespace) (process_ready offset 1m == 1 and on (instance) hippocampus_build_info{component="at-least-semaphore-pod-hook"} offset 1m)
          and on () (
            increase(apiserver_admission_webhook_rejection_count{name="fail-closed.at-least-semaphore-pod-hook.kaidotio.github.io"}[3m]) > 0
            or increase(apiserver_admission_webhook_fail_open_count{name="workloads.at-least-semaphore-pod-hook.kaidotio.github.io"}[3m]) > 5)
          unless sum by (namespace) (increase(admissions_total[3m]) and on (instance) hippocampus_build_info{component="at-least-semaphore-pod-hook"}) > 0
        # A refusal counts for 3 minutes, so one retry of a controller that has backed off can fire the alert.
        # One from before the webhooks were ready cannot: `offset` and `for` add up to those 3 minutes.
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: The API server cannot call the webhooks in {{ $labels.namespace }}, although they are ready
          description: >-
            Holders keep running, but no guarded Pod can be created. Events have the API server's error. Run:
            kubectl get events --all-namespaces --field-selector reason=FailedCreate
          runbook_url: https://github.com/OWNER/REPOSITORY/blob/main/docs/troubleshooting.md#the-api-server-reports-failed-calling-webhook

      - alert: AtLeastSemaphoreStoreAway
        # The webhook checks the store periodically, so this fires even when no Pods are created.
        expr: |
          sum by (namespace, node) (increase(lock_store_errors_total[2m]) and on (instance) hippocampus_build_info{component="at-least-semaphore-pod-hook"}) > 0
          unless
          sum by (namespace, node) (increase(lock_store_duration_seconds_count[2m]) and on (instance) hippocampus_build_info{component="at-least-semaphore-pod-hook"}) > 0
        # Longer than the range: after a brief outage, the etcd members that are not in use show only errors.
        for: 3m
        labels:
          severity: critical
        annotations:
          summary: The webhooks in {{ $labels.namespace }} cannot reach the store server {{ $labels.node }}
          description: >-
            No guarded Pod can start, unless this is one of several lock servers. Running Pods are not affected.
            Restore the server with its data. With Leases, check the API server and the webhook's permissions.
          runbook_url: https://github.com/OWNER/REPOSITORY/blob/main/docs/troubleshooting.md#the-store-is-unavailable

      - alert: AtLeastSemaphoreNothingRuns
        expr: |
          max by (namespace, key) (label_replace(
            ((key_running_pods or key_workloads_missing_pods) and on (instance) hippocampus_build_info{component="at-least-semaphore-pod-hook"})
            unless on (exported_namespace, key) (key_running_pods > 0 and on (instance) hippocampus_build_info{component="at-least-semaphore-pod-hook"}),
            "namespace", "$1", "exported_namespace", "(.*)"
          ))
          and on () (controller_leader == 1 and on (instance) process_ready == 1 and on (instance) hippocampus_build_info{component="at-least-semaphore-pod-hook"})
          unless on () ALERTS{alertname="AtLeastSemaphoreWebhookUnreachable"}
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: No application runs for the key {{ $labels.key }} in {{ $labels.namespace }}
          description: >-
            A workload wants a permit, but its Pods are refused, cannot start or are waiting. Events say why. Run:
            kubectl -n {{ $labels.namespace }} events
          runbook_url: https://github.com/OWNER/REPOSITORY/blob/main/docs/troubleshooting.md#nothing-runs-for-a-key

      - alert: AtLeastSemaphorePodsRefused
        # If nothing runs for the key, AtLeastSemaphoreNothingRuns fires instead.
        expr: |
          max by (namespace, key) (label_replace(
            (key_workloads_missing_pods{outcome="other"} and on (instance) hippocampus_build_info{component="at-least-semaphore-pod-hook"})
            and on (exported_namespace, key) (key_running_pods > 0 and on (instance) hippocampus_build_info{component="at-least-semaphore-pod-hook"}),
            "namespace", "$1", "exported_namespace", "(.*)"
          ))
          and on () (controller_leader == 1 and on (instance) process_ready == 1 and on (instance) hippocampus_build_info{component="at-least-semaphore-pod-hook"})
          unless on () ALERTS{alertname="AtLeastSemaphoreWebhookUnreachable"}
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: Pods with the key {{ $labels.key }} cannot be created in {{ $labels.namespace }}
          description: >-
            An application runs for this key, but a workload is missing Pods for another reason than that. Run:
            kubectl -n {{ $labels.namespace }} get events --field-selector reason=FailedCreate
          runbook_url: https://github.com/OWNER/REPOSITORY/blob/main/docs/troubleshooting.md#a-deployment-or-job-has-no-pod

      - alert: AtLeastSemaphoreQueueWaitTooLong
        # Raise the threshold if your Jobs normally wait for more than an hour.
        expr: |
          max by (namespace, key) (label_replace(
            key_oldest_waiting_seconds > 3600 and on (instance) hippocampus_build_info{component="at-least-semaphore-pod-hook"},
            "namespace", "$1", "exported_namespace", "(.*)"
          ))
          and on () (controller_leader == 1 and on (instance) process_ready == 1 and on (instance) hippocampus_build_info{component="at-least-semaphore-pod-hook"})
          unless on () ALERTS{alertname="AtLeastSemaphoreWebhookUnreachable"}
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: A Job or Pod has waited for the key {{ $labels.key }} in {{ $labels.namespace }} for {{ $value | humanizeDuration }}
          description: >-
            It cannot start, or others hold all permits for too long. Events say why. Run:
            kubectl -n {{ $labels.namespace }} events
          runbook_url: https://github.com/OWNER/REPOSITORY/blob/main/docs/troubleshooting.md#a-job-waits-too-long

      - alert: AtLeastSemaphorePodsUnguarded
        expr: |
          max by (namespace, key) (label_replace(
            key_unguarded_pods and on (instance) hippocampus_build_info{component="at-least-semaphore-pod-hook"},
            "namespace", "$1", "exported_namespace", "(.*)"
          ))
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: Pods with the key {{ $labels.key }} in {{ $labels.namespace }} have no sidecar ({{ $value }} affected)
          description: >-
            They run without a permit, probably because they started before the hook. Restart their workloads. To list them, run:
            kubectl -n {{ $labels.namespace }} get events --field-selector reason=NotGuarded
          runbook_url: https://github.com/OWNER/REPOSITORY/blob/main/docs/troubleshooting.md#an-annotated-pod-has-no-sidecar

      - alert: AtLeastSemaphoreGuardOff
        expr: |
          max by (namespace, key) (label_replace(
            key_guard_off and on (instance) hippocampus_build_info{component="at-least-semaphore-pod-hook"},
            "namespace", "$1", "exported_namespace", "(.*)"
          ))
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: The guard of the key {{ $labels.key }} in {{ $labels.namespace }} is turned off
          description: >-
            One unguarded Pod has the key, and all others are refused. Once the hook works, run `guard on`
            for the workload. To find it, run:
            kubectl get validatingadmissionpolicies --selector hippocampus.kaidotio.github.io/guard=off --output yaml
          runbook_url: https://github.com/OWNER/REPOSITORY/blob/main/docs/troubleshooting.md#the-guard-is-off

      - alert: AtLeastSemaphorePodsCutOff
        # With Leases, sidecars also fail while the API server is too slow for the webhook.
        expr: |
          count by (namespace) (
            sum by (namespace, pod) (increase(lock_store_errors_total[5m]) and on (instance) permit_held) > 0
            unless
            sum by (namespace, pod) (increase(lock_store_duration_seconds_count[5m]) and on (instance) permit_held) > 0
          )
          and on () (controller_leader == 1 and on (instance) process_ready == 1 and on (instance) hippocampus_build_info{component="at-least-semaphore-pod-hook"})
          unless on () ALERTS{alertname="AtLeastSemaphoreWebhookUnreachable"}
          unless on () (increase(lock_store_errors_total{node="leases"}[5m]) > 0 and on (instance) hippocampus_build_info{component="at-least-semaphore-pod-hook"})
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: Guarded Pods in {{ $labels.namespace }} cannot reach the store ({{ $value }} affected)
          description: >-
            Their applications keep running while other Pods take their permits, so too many Pods can run. The
            webhooks work, so check the namespace's NetworkPolicies, DNS and service mesh.
          runbook_url: https://github.com/OWNER/REPOSITORY/blob/main/docs/troubleshooting.md#a-sidecar-cannot-reach-the-store

      - alert: AtLeastSemaphoreOverLength
        # All replicas report the same totals.
        expr: |
          max by (namespace, key) (label_replace(
            increase(at_least_semaphore_over_length_seconds_total[30m]) > 60,
            "namespace", "$1", "exported_namespace", "(.*)"
          ))
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: More Pods ran than {{ $labels.namespace }}/{{ $labels.key }} has permits, for {{ $value | humanizeDuration }}
          description: >-
            Check the resource that the semaphore protects. Then find out why a running Pod missed its renewals,
            such as an overloaded node or a network failure.
          runbook_url: https://github.com/OWNER/REPOSITORY/blob/main/docs/troubleshooting.md#permit-lost-and-none-is-free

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
          runbook_url: https://github.com/OWNER/REPOSITORY/blob/main/docs/troubleshooting.md#the-webhooks-certificate-is-about-to-expire

      - alert: AtLeastSemaphoreControllerDown
        # No replica is the leader, or the leader cannot reach the API server.
        expr: |
          (
            max by (namespace) (controller_leader and on (instance) hippocampus_build_info{component="at-least-semaphore-pod-hook"}) == 0
            or
            sum by (namespace) (increase(controller_watch_failures_total[3m]) and on (instance) hippocampus_build_info{component="at-least-semaphore-pod-hook"}) > 0
          )
          unless on (namespace) ALERTS{alertname="AtLeastSemaphoreStoreAway"}
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: The webhooks in {{ $labels.namespace }} are not watching Pods
          description: >-
            The permits of killed Pods stay held until they expire, and holder labels are not updated. Check the API
            server, the store and the webhook's permission to watch Pods.
          runbook_url: https://github.com/OWNER/REPOSITORY/blob/main/docs/troubleshooting.md#pods-could-not-be-watched

      - alert: AtLeastSemaphoreHolderLabelFailing
        expr: |
          sum by (namespace) (increase(controller_label_failures_total[2m]) and on (instance) hippocampus_build_info{component="at-least-semaphore-pod-hook"}) > 0
        for: 3m
        labels:
          severity: critical
        annotations:
          summary: The webhooks in {{ $labels.namespace }} cannot update the holder label
          description: >-
            A Service that selects the label may send traffic to a standby, or to no Pod. The log has the key and
            the API server's response. Run:
            kubectl -n {{ $labels.namespace }} logs -l app.kubernetes.io/name=at-least-semaphore-pod-hook --tail=-1
          runbook_url: https://github.com/OWNER/REPOSITORY/blob/main/docs/troubleshooting.md#could-not-update-the-holder-label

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
          runbook_url: https://github.com/OWNER/REPOSITORY/blob/main/docs/troubleshooting.md#the-webhooks-replicas-share-a-node
