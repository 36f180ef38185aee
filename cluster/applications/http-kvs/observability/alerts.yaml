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
          summary: No http-kvs is left in {{ $labels.namespace }}
          description: >-
            Nobody can read or write values. Look at its Pods first:
            kubectl -n {{ $labels.namespace }} get pods
          runbook: cluster/applications/http-kvs/README.md#alerts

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
          summary: The store of http-kvs in {{ $labels.namespace }} has failed, and nothing has succeeded since
          description: >-
            Clients get errors or no connection. Its log says what the store answers, or that it does not:
            look at the S3 server and its credentials, or at the volume.
          runbook: cluster/applications/http-kvs/README.md#alerts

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
          summary: http-kvs in {{ $labels.namespace }} answers {{ $value | humanizePercentage }} of requests with 5xx
          description: >-
            Reads or writes of clients fail. See on the dashboard which kind of failure of the store it is,
            then look at the store.
          runbook: cluster/applications/http-kvs/README.md#alerts

      - alert: HttpKvsStoreFull
        expr: |
          sum by (namespace) (increase(kvs_store_errors_total{kind="full"}[5m])) > 0
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: The store of http-kvs in {{ $labels.namespace }} is full
          description: >-
            Writes are refused with 507; reads go on. Make room: a larger volume or quota, or delete values.
          runbook: cluster/applications/http-kvs/README.md#alerts

      - alert: HttpKvsValueDamaged
        expr: |
          sum by (namespace) (increase(kvs_store_errors_total{kind="corrupt"}[30m])) > 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: http-kvs in {{ $labels.namespace }} has found a damaged value
          description: >-
            Whoever reads it gets a 500. The log names the key. Look at the disk's health before others
            follow, then restore the value.
          runbook: cluster/applications/http-kvs/README.md#alerts

      - alert: HttpKvsNotReady
        expr: |
          min by (namespace, pod) (process_ready and on (instance) hippocampus_build_info{component="http-kvs"}) == 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "http-kvs takes no work: {{ $labels.namespace }}/{{ $labels.pod }}"
          description: >-
            Other Pods serve meanwhile, if there are any. Its /readyz says what is missing.
          runbook: cluster/applications/http-kvs/README.md#alerts
