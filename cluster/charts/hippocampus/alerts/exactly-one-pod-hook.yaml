# Generated from cluster/applications/exactly-one-pod-hook/observability/alerts.yaml by `make hook-manifests`. Do not edit.
# Prometheus alerting rules. See docs/how-to/monitoring.md for setup and prerequisites.
#
# The label `namespace` is that of the team that can act. Alerts for an application's namespace stay silent while the
# webhooks or their store are down, so that one cause pages one team.
groups:
  - name: exactly-one-pod-hook
    rules:
      - alert: ExactlyOneWebhookGone
        expr: |
          count by (namespace) (last_over_time(hippocampus_build_info{component="exactly-one-pod-hook"}[1d]))
          unless
          count by (namespace) (process_ready == 1 and on (instance) hippocampus_build_info{component="exactly-one-pod-hook"})
          unless on (namespace) ALERTS{alertname="ExactlyOneStoreAway"}
        for: 3m
        labels:
          severity: critical
        annotations:
          summary: No webhook of exactly-one-pod-hook in {{ $labels.namespace }} is ready
          description: >-
            Holders keep running, but no guarded Pod can be created, and with Leases no waiting Pod can take over.
            Run: kubectl -n {{ $labels.namespace }} get pods
          runbook_url: https://github.com/OWNER/REPOSITORY/blob/main/docs/troubleshooting.md#no-webhook-is-ready

      - alert: ExactlyOneWebhookUnreachable
        # The API server has refused Pods for lack of a response, or its calls for workloads keep failing, and the
        # ready webhooks have seen no Pod.
        expr: |
          count by (namespace) (process_ready == 1 and on (instance) hippocampus_build_info{component="exactly-one-pod-hook"})
          and on (namespace) (process_ready offset 1m == 1 and on (instance) hippocampus_build_info{component="exactly-one-pod-hook"} offset 1m)
          and on () (
            increase(apiserver_admission_webhook_rejection_count{name="fail-closed.exactly-one-pod-hook.kaidotio.github.io"}[3m]) > 0
            or increase(apiserver_admission_webhook_fail_open_count{name="workloads.exactly-one-pod-hook.kaidotio.github.io"}[3m]) > 5)
          unless sum by (namespace) (increase(admissions_total[3m]) and on (instance) hippocampus_build_info{component="exactly-one-pod-hook"}) > 0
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

      - alert: ExactlyOneStoreAway
        # At least half of the members return only errors. The webhook checks them
        # periodically, so this fires even when no Pods are created.
        expr: |
          2 * count by (namespace) (
            sum by (namespace, node) (increase(lock_store_errors_total[2m]) and on (instance) hippocampus_build_info{component="exactly-one-pod-hook"}) > 0
            unless
            sum by (namespace, node) (increase(lock_store_duration_seconds_count[2m]) and on (instance) hippocampus_build_info{component="exactly-one-pod-hook"}) > 0
          )
          >=
          count by (namespace) (sum by (namespace, node) (lock_store_errors_total and on (instance) hippocampus_build_info{component="exactly-one-pod-hook"}))
        # Longer than the range: after a brief outage, the etcd members that are not in use show only errors.
        for: 3m
        labels:
          severity: critical
        annotations:
          summary: The webhooks in {{ $labels.namespace }} cannot reach a majority of the lock store
          description: >-
            No guarded Pod can start. With Leases, holders that have a witness keep running for about twelve minutes:
            check the API server and the webhook's permissions. With Redis or etcd, holders are stopped as their locks
            expire: restore the servers with their data.
          runbook_url: https://github.com/OWNER/REPOSITORY/blob/main/docs/troubleshooting.md#the-store-is-unavailable

      - alert: ExactlyOneStoreMemberAway
        expr: |
          sum by (namespace, node) (increase(lock_store_errors_total[3m]) and on (instance) hippocampus_build_info{component="exactly-one-pod-hook"}) > 0
          unless
          sum by (namespace, node) (increase(lock_store_duration_seconds_count[3m]) and on (instance) hippocampus_build_info{component="exactly-one-pod-hook"}) > 0
          unless on (namespace) ALERTS{alertname="ExactlyOneStoreAway"}
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: The lock store server {{ $labels.node }} has been unavailable for 15 minutes
          description: >-
            If the store loses its majority, all guarded applications are stopped. Restore this server. One Redis
            server of three may start empty while the other two are healthy.
          runbook_url: https://github.com/OWNER/REPOSITORY/blob/main/docs/troubleshooting.md#the-store-is-degraded

      - alert: ExactlyOneNothingRuns
        expr: |
          max by (namespace, key) (label_replace(
            ((key_running_pods or key_workloads_missing_pods) and on (instance) hippocampus_build_info{component="exactly-one-pod-hook"})
            unless on (exported_namespace, key) (key_running_pods > 0 and on (instance) hippocampus_build_info{component="exactly-one-pod-hook"}),
            "namespace", "$1", "exported_namespace", "(.*)"
          ))
          and on () (controller_leader == 1 and on (instance) process_ready == 1 and on (instance) hippocampus_build_info{component="exactly-one-pod-hook"})
          unless on () ALERTS{alertname="ExactlyOneWebhookUnreachable"}
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: No application runs for the key {{ $labels.key }} in {{ $labels.namespace }}
          description: >-
            A workload wants a lock, but its Pods are refused, cannot start or are waiting. Events say why. Run:
            kubectl -n {{ $labels.namespace }} events
          runbook_url: https://github.com/OWNER/REPOSITORY/blob/main/docs/troubleshooting.md#nothing-runs-for-a-key

      - alert: ExactlyOnePodsRefused
        # If nothing runs for the key, ExactlyOneNothingRuns fires instead.
        expr: |
          max by (namespace, key) (label_replace(
            (key_workloads_missing_pods{outcome="other"} and on (instance) hippocampus_build_info{component="exactly-one-pod-hook"})
            and on (exported_namespace, key) (key_running_pods > 0 and on (instance) hippocampus_build_info{component="exactly-one-pod-hook"}),
            "namespace", "$1", "exported_namespace", "(.*)"
          ))
          and on () (controller_leader == 1 and on (instance) process_ready == 1 and on (instance) hippocampus_build_info{component="exactly-one-pod-hook"})
          unless on () ALERTS{alertname="ExactlyOneWebhookUnreachable"}
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: Pods with the key {{ $labels.key }} cannot be created in {{ $labels.namespace }}
          description: >-
            An application runs for this key, but a workload is missing Pods for another reason than that. Run:
            kubectl -n {{ $labels.namespace }} get events --field-selector reason=FailedCreate
          runbook_url: https://github.com/OWNER/REPOSITORY/blob/main/docs/troubleshooting.md#a-deployment-or-job-has-no-pod

      - alert: ExactlyOneQueueWaitTooLong
        # Raise the threshold if your Jobs normally wait for more than an hour.
        expr: |
          max by (namespace, key) (label_replace(
            key_oldest_waiting_seconds > 3600 and on (instance) hippocampus_build_info{component="exactly-one-pod-hook"},
            "namespace", "$1", "exported_namespace", "(.*)"
          ))
          and on () (controller_leader == 1 and on (instance) process_ready == 1 and on (instance) hippocampus_build_info{component="exactly-one-pod-hook"})
          unless on () ALERTS{alertname="ExactlyOneWebhookUnreachable"}
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: A Job or Pod has waited for the key {{ $labels.key }} in {{ $labels.namespace }} for {{ $value | humanizeDuration }}
          description: >-
            It cannot start, or others hold the lock for too long. Events say why. Run:
            kubectl -n {{ $labels.namespace }} events
          runbook_url: https://github.com/OWNER/REPOSITORY/blob/main/docs/troubleshooting.md#a-job-waits-too-long

      - alert: ExactlyOnePodsUnguarded
        expr: |
          max by (namespace, key) (label_replace(
            key_unguarded_pods and on (instance) hippocampus_build_info{component="exactly-one-pod-hook"},
            "namespace", "$1", "exported_namespace", "(.*)"
          ))
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: Pods with the key {{ $labels.key }} in {{ $labels.namespace }} have no sidecar ({{ $value }} affected)
          description: >-
            They run without a lock, probably because they started before the hook. Restart their workloads. To list them, run:
            kubectl -n {{ $labels.namespace }} get events --field-selector reason=NotGuarded
          runbook_url: https://github.com/OWNER/REPOSITORY/blob/main/docs/troubleshooting.md#an-annotated-pod-has-no-sidecar

      - alert: ExactlyOneGuardOff
        expr: |
          max by (namespace, key) (label_replace(
            key_guard_off and on (instance) hippocampus_build_info{component="exactly-one-pod-hook"},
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

      - alert: ExactlyOnePodsCutOff
        # With Leases, sidecars also fail while the API server is too slow for the webhook.
        expr: |
          count by (namespace) (
            sum by (namespace, pod) (increase(lock_store_errors_total[5m]) and on (instance) lock_held) > 0
            unless
            sum by (namespace, pod) (increase(lock_store_duration_seconds_count[5m]) and on (instance) lock_held) > 0
            unless
            sum by (namespace, pod) (increase(lock_renewed_total[5m])) > 0
          )
          and on () (controller_leader == 1 and on (instance) process_ready == 1 and on (instance) hippocampus_build_info{component="exactly-one-pod-hook"})
          unless on () ALERTS{alertname="ExactlyOneWebhookUnreachable"}
          unless on () (increase(lock_store_errors_total{node="leases"}[5m]) > 0 and on (instance) hippocampus_build_info{component="exactly-one-pod-hook"})
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: Guarded Pods in {{ $labels.namespace }} cannot reach the store ({{ $value }} affected)
          description: >-
            They can neither acquire nor renew a lock, so their applications do not run. The webhooks work, so
            check the namespace's NetworkPolicies, DNS and service mesh.
          runbook_url: https://github.com/OWNER/REPOSITORY/blob/main/docs/troubleshooting.md#a-sidecar-cannot-reach-the-store

      - alert: ExactlyOneLocksLost
        # A sidecar that crashes loses its counters, so restarts count too.
        expr: |
          count by (namespace, pod) (
            (changes(process_start_time_seconds[30m]) >= 3 and on (instance) lock_held)
            or
            sum without (reason) (increase(lock_lost_total[30m])) >= 3
          )
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.namespace }}/{{ $labels.pod }} repeatedly loses its lock, or its sidecar restarts"
          description: >-
            Each loss stops the application, and the sidecar logs "lock lost" with the reason. If the Pod has no
            LockLost events, the sidecar is crashing. Run:
            kubectl -n {{ $labels.namespace }} describe pod {{ $labels.pod }}
          runbook_url: https://github.com/OWNER/REPOSITORY/blob/main/docs/troubleshooting.md#lock-lost

      - alert: ExactlyOneCertificateExpires
        expr: |
          min by (namespace) (certificate_expiry_timestamp_seconds and on (instance) hippocampus_build_info{component="exactly-one-pod-hook"}) - time() < 2 * 86400
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: The certificate of the webhook in {{ $labels.namespace }} expires in {{ $value | humanizeDuration }}
          description: >-
            Once it expires, no guarded Pod can be created. With Leases, holders are stopped within a day. Read
            the webhook's log to see why renewal fails. With cert-manager, run:
            kubectl -n {{ $labels.namespace }} describe certificate
          runbook_url: https://github.com/OWNER/REPOSITORY/blob/main/docs/troubleshooting.md#the-webhooks-certificate-is-about-to-expire

      - alert: ExactlyOneRenewalsNeedWebhook
        expr: |
          min by (namespace) (sidecar_tokens_available and on (instance) hippocampus_build_info{component="exactly-one-pod-hook"}) == 0
          unless on (namespace) ALERTS{alertname="ExactlyOneStoreAway"}
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: Lock holders depend on the webhooks in {{ $labels.namespace }}
          description: >-
            Sidecars get no tokens for renewals at the API server, so an outage of the webhooks would stop their
            applications. The webhook's log says which policy or right is missing.
          runbook_url: https://github.com/OWNER/REPOSITORY/blob/main/docs/troubleshooting.md#holders-cannot-renew-or-release-without-the-webhook

      - alert: ExactlyOneControllerDown
        # No replica is the leader, or the leader cannot reach the API server.
        expr: |
          (
            max by (namespace) (controller_leader and on (instance) hippocampus_build_info{component="exactly-one-pod-hook"}) == 0
            or
            sum by (namespace) (increase(controller_watch_failures_total[3m]) and on (instance) hippocampus_build_info{component="exactly-one-pod-hook"}) > 0
          )
          unless on (namespace) ALERTS{alertname="ExactlyOneStoreAway"}
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: The webhooks in {{ $labels.namespace }} are not watching Pods
          description: >-
            The locks of killed Pods stay held until they expire, and holder labels are not updated. Check the API
            server, the store and the webhook's permission to watch Pods.
          runbook_url: https://github.com/OWNER/REPOSITORY/blob/main/docs/troubleshooting.md#pods-could-not-be-watched

      - alert: ExactlyOneHolderLabelFailing
        expr: |
          sum by (namespace) (increase(controller_label_failures_total[2m]) and on (instance) hippocampus_build_info{component="exactly-one-pod-hook"}) > 0
        for: 3m
        labels:
          severity: critical
        annotations:
          summary: The webhooks in {{ $labels.namespace }} cannot update the holder label
          description: >-
            A Service that selects the label may send traffic to a standby, or to no Pod. The log has the key and
            the API server's response. Run:
            kubectl -n {{ $labels.namespace }} logs -l app.kubernetes.io/name=exactly-one-pod-hook --tail=-1
          runbook_url: https://github.com/OWNER/REPOSITORY/blob/main/docs/troubleshooting.md#could-not-update-the-holder-label

      - alert: ExactlyOneReplicasShareNode
        expr: |
          max by (namespace) (webhook_replicas_share_node and on (instance) hippocampus_build_info{component="exactly-one-pod-hook"}) == 1
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: All webhooks in {{ $labels.namespace }} run on one node, although another could run one
          description: >-
            If that node fails, no guarded Pod is replaced until the webhooks have moved. To spread them, run:
            kubectl -n {{ $labels.namespace }} rollout restart deployment/exactly-one-pod-hook
          runbook_url: https://github.com/OWNER/REPOSITORY/blob/main/docs/troubleshooting.md#the-webhooks-replicas-share-a-node

      - alert: ExactlyOneFailoverDelayed
        # After an outage of the API server, a replica can miss the heartbeats of another for a moment.
        expr: |
          max by (namespace) (locks_with_delayed_failover and on (instance) hippocampus_build_info{component="exactly-one-pod-hook"}) > 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: Holders have gone silent together with their witnesses, so their locks do not pass on ({{ $value }} affected)
          description: >-
            No other Pod runs for these keys until the outage tolerance is over, the holder's machine has rebooted, or
            both Nodes are deleted. If a holder's node is off, give it the taint node.kubernetes.io/out-of-service:NoExecute.
            To see the keys and nodes, run:
            kubectl -n {{ $labels.namespace }} exec deployment/exactly-one-pod-hook -- /exactly-one-pod-hook status
          runbook_url: https://github.com/OWNER/REPOSITORY/blob/main/docs/troubleshooting.md#failover-is-delayed

      - alert: ExactlyOneLocksWithoutWitness
        expr: |
          count by (namespace) (lock_witnessed == 0 and on (instance) lock_held == 1)
          and on () (controller_leader == 1 and on (instance) process_ready == 1 and on (instance) hippocampus_build_info{component="exactly-one-pod-hook"})
          unless on () ALERTS{alertname="ExactlyOneWebhookUnreachable"}
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: Holders in {{ $labels.namespace }} have no witness ({{ $value }} affected)
          description: >-
            An outage of the API server would stop their applications. They need a webhook replica on another node
            and in another zone, and must reach its Pod address.
          runbook_url: https://github.com/OWNER/REPOSITORY/blob/main/docs/troubleshooting.md#a-lock-has-no-witness
