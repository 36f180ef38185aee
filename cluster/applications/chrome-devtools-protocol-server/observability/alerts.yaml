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
          summary: Prometheus finds no chrome-devtools-protocol-server in {{ $labels.namespace }}
          description: >-
            Clients may be unable to get a browser. Check the Pods: kubectl -n {{ $labels.namespace }} get
            pods
          runbook_url: https://github.com/OWNER/REPOSITORY/blob/main/docs/troubleshooting.md#a-program-is-gone

      - alert: ChromiumDoesNotStart
        # A failed start counts as a crash and is retried within about a minute. Beside cortex-api, a browser
        # that has never started is the default: the nodes lack the sandbox's profile, and agents read HTML.
        expr: |
          sum by (namespace) (increase(chromium_crashes_total[5m])) > 2
          unless
          sum by (namespace) (increase(chromium_start_seconds_count[5m])) > 0
          unless
          (
            count by (namespace) (hippocampus_build_info{component="cortex-api"})
            unless
            max by (namespace) (max_over_time(chromium_start_seconds_count[1d])) > 0
          )
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: Chromium fails to start in {{ $labels.namespace }}
          description: >-
            Clients get status 503. Common causes are a node that blocks the sandbox, a full data directory
            and a low memory limit.
          runbook_url: https://github.com/OWNER/REPOSITORY/blob/main/docs/troubleshooting.md#no-browser-is-available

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
          summary: All browser sessions in {{ $labels.namespace }} are in use
          description: >-
            Clients are queued or refused with status 429. Add replicas, or check whether sessions last
            longer than usual.
          runbook_url: https://github.com/OWNER/REPOSITORY/blob/main/docs/troubleshooting.md#all-sessions-are-in-use-and-the-queue-is-full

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
          summary: "{{ $value | humanizePercentage }} of sessions in {{ $labels.namespace }} end in a browser crash"
          description: >-
            Clients lose their sessions. Compare memory usage with the Pods' limit. Raise the limit or lower
            --concurrency.
          runbook_url: https://github.com/OWNER/REPOSITORY/blob/main/docs/troubleshooting.md#a-browser-ended-unexpectedly

      - alert: ChromiumLeaks
        expr: |
          max by (namespace, pod) (chromium_leaked_processes) > 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: "Browser processes in {{ $labels.namespace }}/{{ $labels.pod }} that cannot be killed: {{ $value }}"
          description: >-
            They hold memory that new sessions need. Delete the Pod. If that hangs, restart its node.
          runbook_url: https://github.com/OWNER/REPOSITORY/blob/main/docs/troubleshooting.md#could-not-kill-some-browser-processes

      - alert: ChromiumNotReady
        # As in ChromiumDoesNotStart, cortex-api's Pod may never have had a browser.
        expr: |
          min by (namespace, pod) (process_ready and on (instance, merger_url) hippocampus_build_info{component="chrome-devtools-protocol-server"}) == 0
          unless
          (
            count by (namespace, pod) (hippocampus_build_info{component="cortex-api"})
            unless
            max by (namespace, pod) (chromium_start_seconds_count) > 0
          )
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: chrome-devtools-protocol-server in {{ $labels.namespace }}/{{ $labels.pod }} is not ready
          description: >-
            The Pod has no browser that responds. Its /readyz endpoint reports the reason.
          runbook_url: https://github.com/OWNER/REPOSITORY/blob/main/docs/troubleshooting.md#chromiumnotready
