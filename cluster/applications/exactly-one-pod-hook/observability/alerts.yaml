# Prometheus alerting rules. See docs/how-to/monitoring.md for setup and prerequisites.
groups:
  - name: exactly-one-pod-hook
    rules:
      - alert: ExactlyOneWebhookGone
        expr: |
          count by (namespace) (last_over_time(hippocampus_build_info{component="exactly-one-pod-hook"}[1d]))
          unless
          count by (namespace) (hippocampus_build_info{component="exactly-one-pod-hook"})
        for: 3m
        labels:
          severity: critical
        annotations:
          summary: No webhook of exactly-one-pod-hook is left in {{ $labels.namespace }}
          description: >-
            No guarded Pod can be created. With Leases, running applications are stopped too. Check the Pods:
            kubectl -n {{ $labels.namespace }} get pods
          runbook: cluster/applications/exactly-one-pod-hook/README.md#alerts

      - alert: ExactlyOneStoreAway
        # At least half of the members return only errors. The webhook checks them
        # periodically, so this fires even when no Pods are created.
        expr: |
          2 * count by (namespace) (
            sum by (namespace, node) (increase(lock_store_errors_total[3m]) and on (instance) hippocampus_build_info{component="exactly-one-pod-hook"}) > 0
            unless
            sum by (namespace, node) (increase(lock_store_duration_seconds_count[3m]) and on (instance) hippocampus_build_info{component="exactly-one-pod-hook"}) > 0
          )
          >=
          count by (namespace) (sum by (namespace, node) (lock_store_errors_total and on (instance) hippocampus_build_info{component="exactly-one-pod-hook"}))
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: No majority of the lock store answers the webhooks in {{ $labels.namespace }}
          description: >-
            No guarded Pod can start, and applications that run are stopped as their locks run out.
            Restore the servers with their data. With Leases, check the API server and the webhook's rights.
          runbook: cluster/applications/exactly-one-pod-hook/README.md#alerts

      - alert: ExactlyOneStoreMemberAway
        expr: |
          sum by (namespace, node) (increase(lock_store_errors_total[3m]) and on (instance) hippocampus_build_info{component="exactly-one-pod-hook"}) > 0
          unless
          sum by (namespace, node) (increase(lock_store_duration_seconds_count[3m]) and on (instance) hippocampus_build_info{component="exactly-one-pod-hook"}) > 0
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.node }} of the lock store has been away for 15 minutes"
          description: >-
            Nobody notices yet. If one more server fails, all guarded applications stop. Bring this one
            back; it may come back empty, as long as the others are well.
          runbook: cluster/applications/exactly-one-pod-hook/README.md#alerts

      - alert: ExactlyOnePodsCutOff
        expr: |
          count by (namespace) (
            sum by (namespace, pod) (increase(lock_store_errors_total[5m]) and on (instance) lock_held) > 0
            unless
            sum by (namespace, pod) (increase(lock_store_duration_seconds_count[5m]) and on (instance) lock_held) > 0
          )
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: "Guarded Pods in {{ $labels.namespace }} that cannot reach the lock store: {{ $value }}"
          description: >-
            Their applications are stopped, or do not start. If ExactlyOneStoreAway fires too, begin
            there; else look at what is between these Pods and the store: network policies, DNS, the mesh.
          runbook: cluster/applications/exactly-one-pod-hook/README.md#alerts

      - alert: ExactlyOneLocksLost
        # With the supervisor fence, a sidecar survives a loss and counts it. With restart-all it
        # exits before it can be scraped, so restarts count too.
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
            Each loss stops the application and is recorded as a LockLost event: kubectl -n {{ $labels.namespace }}
            describe pod {{ $labels.pod }}. The sidecar logs "lock lost" with the reason. Without such events,
            the sidecar is crashing.
          runbook: cluster/applications/exactly-one-pod-hook/README.md#alerts

      - alert: ExactlyOneCertificateExpires
        expr: |
          min by (namespace) (certificate_expiry_timestamp_seconds and on (instance) hippocampus_build_info{component="exactly-one-pod-hook"}) - time() < 2 * 86400
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: The certificate of the webhook in {{ $labels.namespace }} expires in {{ $value | humanizeDuration }}
          description: >-
            From then on no guarded Pod can be created. It should have been renewed a month before its
            end: read the log of the webhook, or with cert-manager run
            kubectl -n {{ $labels.namespace }} describe certificate
          runbook: cluster/applications/exactly-one-pod-hook/README.md#alerts

      - alert: ExactlyOneNotReady
        expr: |
          min by (namespace, pod) (process_ready and on (instance) hippocampus_build_info{component="exactly-one-pod-hook"}) == 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "A webhook takes no work: {{ $labels.namespace }}/{{ $labels.pod }}"
          description: >-
            The other webhooks admit guarded Pods meanwhile; without another, nobody does. Its /readyz says what is missing.
          runbook: cluster/applications/exactly-one-pod-hook/README.md#alerts

      - alert: ExactlyOneReaperAway
        # No replica is the leader, or the leader cannot reach the API server.
        expr: |
          max by (namespace) (reaper_leading and on (instance) hippocampus_build_info{component="exactly-one-pod-hook"}) == 0
          or
          sum by (namespace) (increase(reaper_watch_failures_total[15m]) and on (instance) hippocampus_build_info{component="exactly-one-pod-hook"}) >= 5
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: Nobody frees what dead Pods held, for the webhooks in {{ $labels.namespace }}
          description: >-
            The next Pod starts only when the lease of the one before has ended, and holder labels are not
            updated. The log of the webhooks says what is missing: mostly the API server, or the right to read Pods.
          runbook: cluster/applications/exactly-one-pod-hook/README.md#alerts

      - alert: ExactlyOneUsurped
        expr: |
          sum by (namespace) (increase(reaper_usurped_pods_total[1h]) and on (instance) hippocampus_build_info{component="exactly-one-pod-hook"}) > 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: A Pod ran while another held its lock, and was deleted by the webhooks in {{ $labels.namespace }}
          description: >-
            It is over, but for some time two Pods of a key ran. Look at what they write to first. Which Pod it
            was is in the webhook's log: kubectl -n {{ $labels.namespace }} logs -l app.kubernetes.io/name=exactly-one-pod-hook --tail=-1
          runbook: cluster/applications/exactly-one-pod-hook/README.md#alerts

      - alert: ExactlyOneHolderLabelFailing
        expr: |
          sum by (namespace) (increase(reaper_label_failures_total[2m]) and on (instance) hippocampus_build_info{component="exactly-one-pod-hook"}) > 0
        for: 3m
        labels:
          severity: critical
        annotations:
          summary: The webhooks in {{ $labels.namespace }} cannot update the holder label
          description: >-
            A Service that selects the label may send traffic to a standby, or to no Pod. The log names the key
            and the API server's response: kubectl -n {{ $labels.namespace }} logs -l app.kubernetes.io/name=exactly-one-pod-hook --tail=-1
          runbook: cluster/applications/exactly-one-pod-hook/README.md#alerts
