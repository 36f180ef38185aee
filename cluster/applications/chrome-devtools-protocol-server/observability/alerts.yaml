# Prometheus alerting rules. See docs/how-to/monitoring.md for setup and prerequisites.
groups:
  - name: chrome-devtools-protocol-server
    rules:
      - alert: ChromiumGone
        expr: |
          count by (namespace) (last_over_time(chromium_sessions[1d]))
          unless
          count by (namespace) (chromium_sessions)
        for: 3m
        labels:
          severity: critical
        annotations:
          summary: No chrome-devtools-protocol-server is left in {{ $labels.namespace }}
          description: >-
            No client gets a browser. Look at its Pods first:
            kubectl -n {{ $labels.namespace }} get pods
          runbook: cluster/applications/chrome-devtools-protocol-server/README.md#alerts

      - alert: ChromiumDoesNotStart
        # A failed start counts as a crash and is retried within about a minute.
        expr: |
          sum by (namespace) (increase(chromium_crashes_total[5m])) > 2
          unless
          sum by (namespace) (increase(chromium_start_seconds_count[5m])) > 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: No browser starts in {{ $labels.namespace }}
          description: >-
            Clients get 503. The server's log has what Chromium said: often it is the sandbox on a new node,
            a full data directory, or the memory limit.
          runbook: cluster/applications/chrome-devtools-protocol-server/README.md#alerts

      - alert: ChromiumFull
        expr: |
          sum by (namespace) (chromium_queue_length) > 0
          or
          sum by (namespace) (rate(chromium_refused_clients_total{reason=~"queue_full|queue_timeout"}[5m]))
          / sum by (namespace) (rate(chromium_sessions_total[5m])) > 0.1
        for: 10m
        labels:
          severity: critical
        annotations:
          summary: Clients in {{ $labels.namespace }} wait for a browser, or get none
          description: >-
            All sessions are taken, and some clients are turned away with 429. Add Pods, or see on the
            dashboard whether sessions last longer than usual.
          runbook: cluster/applications/chrome-devtools-protocol-server/README.md#alerts

      - alert: ChromiumCrashes
        expr: |
          sum by (namespace) (increase(chromium_sessions_total{end="crashed"}[15m]))
          / sum by (namespace) (increase(chromium_sessions_total[15m])) > 0.1
          and
          sum by (namespace) (increase(chromium_sessions_total{end="crashed"}[15m])) > 5
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $value | humanizePercentage }} of sessions in {{ $labels.namespace }} end as their browser crashes"
          description: >-
            Clients lose what they were doing. Compare the memory on the dashboard with the limit of the
            Pods: allow more, or fewer sessions.
          runbook: cluster/applications/chrome-devtools-protocol-server/README.md#alerts

      - alert: ChromiumLeaks
        expr: |
          max by (namespace, pod) (chromium_leaked_processes) > 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "Processes in {{ $labels.namespace }}/{{ $labels.pod }} that cannot be killed: {{ $value }}"
          description: >-
            They keep memory until there is none for new sessions. Delete the Pod; if that hangs too, restart
            its node.
          runbook: cluster/applications/chrome-devtools-protocol-server/README.md#alerts

      - alert: ChromiumNotReady
        expr: |
          min by (namespace, pod) (process_ready and on (instance, merger_url) hippocampus_build_info{component="chrome-devtools-protocol-server"}) == 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "chrome-devtools-protocol-server takes no work: {{ $labels.namespace }}/{{ $labels.pod }}"
          description: >-
            Other Pods take clients meanwhile, if there are any. Its /readyz says what is missing.
          runbook: cluster/applications/chrome-devtools-protocol-server/README.md#alerts
