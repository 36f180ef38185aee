# Prometheus alerting rules. See docs/how-to/monitoring.md for setup and prerequisites.
groups:
  - name: http-kvs
    rules:
      - alert: HttpKvsGone
        expr: |
          count by (namespace) (last_over_time(kvs_connections[1d]))
          unless
          count by (namespace) (kvs_connections)
        for: 3m
        labels:
          severity: critical
        annotations:
          summary: Prometheus finds no http-kvs in {{ $labels.namespace }}
          description: >-
            Clients may be unable to read or write values. Check the Pods: kubectl -n {{ $labels.namespace
            }} get pods
          runbook_url: https://github.com/OWNER/REPOSITORY/blob/main/docs/troubleshooting.md#a-program-is-gone

      - alert: HttpKvsStoreAway
        # Without its store, the Pod is unready and receives no requests, so errors stop but nothing
        # succeeds.
        expr: |
          sum by (namespace) (increase(kvs_store_errors_total{kind=~"unavailable|denied"}[1h])) > 5
          unless
          sum by (namespace) (increase(kvs_requests_total{status=~"2xx|3xx|4xx"}[5m])) > 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: The store of http-kvs in {{ $labels.namespace }} is unavailable
          description: >-
            No request has succeeded for five minutes. The log has the cause. Check the S3 server and its
            credentials, or the volume.
          runbook_url: https://github.com/OWNER/REPOSITORY/blob/main/docs/troubleshooting.md#the-store-is-not-responding

      - alert: HttpKvsErrors
        expr: |
          sum by (namespace) (rate(kvs_requests_total{status="5xx"}[5m]))
          / sum by (namespace) (rate(kvs_requests_total[5m])) > 0.05
          and
          sum by (namespace) (increase(kvs_requests_total{status="5xx"}[5m])) > 10
        for: 5m
        labels:
          severity: critical
        annotations:
          summary: http-kvs in {{ $labels.namespace }} fails {{ $value | humanizePercentage }} of requests with a 5xx status
          description: >-
            Reads or writes are failing. The dashboard shows the kind of store error, and the log has the
            reason.
          runbook_url: https://github.com/OWNER/REPOSITORY/blob/main/docs/troubleshooting.md#httpkvserrors

      - alert: HttpKvsStoreFull
        expr: |
          sum by (namespace) (increase(kvs_store_errors_total{kind="full"}[5m])) > 0
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: The store of http-kvs in {{ $labels.namespace }} is full
          description: >-
            Writes fail with status 507, but reads still work. Enlarge the volume or the bucket's quota, or
            delete values.
          runbook_url: https://github.com/OWNER/REPOSITORY/blob/main/docs/troubleshooting.md#the-store-is-full

      - alert: HttpKvsValueDamaged
        expr: |
          sum by (namespace) (increase(kvs_store_errors_total{kind="corrupt"}[30m])) > 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: http-kvs in {{ $labels.namespace }} found a corrupt value
          description: >-
            Reading the value fails with status 500. The log names the key. Check the disk's health, then
            restore the value.
          runbook_url: https://github.com/OWNER/REPOSITORY/blob/main/docs/troubleshooting.md#the-value-is-corrupt

      - alert: HttpKvsCacheFailing
        expr: |
          sum by (namespace, pod) (increase(kvs_cache_errors_total[5m])) > 0
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: The local cache of {{ $labels.namespace }}/{{ $labels.pod }} is failing
          description: >-
            Values are read from the bucket, which is slower. Check the volume and its permissions.
          runbook_url: https://github.com/OWNER/REPOSITORY/blob/main/docs/troubleshooting.md#the-cache-failed

      - alert: HttpKvsNotReady
        expr: |
          min by (namespace, pod) (process_ready and on (instance) hippocampus_build_info{component="http-kvs"}) == 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: The http-kvs Pod {{ $labels.namespace }}/{{ $labels.pod }} is not ready
          description: >-
            The Pod receives no requests. Its log and /readyz on the monitor port give the reason.
          runbook_url: https://github.com/OWNER/REPOSITORY/blob/main/docs/troubleshooting.md#httpkvsnotready
