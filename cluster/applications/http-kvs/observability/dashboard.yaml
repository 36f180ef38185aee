about: Requests to http-kvs, and the health of its store.
variables:
  namespace: kvs_connections
rows:
  - title: Requests
    panels:
      - title: Traffic
        about: Requests by method and status class. `none` means that the response was interrupted.
        unit: reqps
        stack: true
        queries:
          "{{method}} {{status}}": sum by (method, status) (rate(kvs_requests_total{namespace=~"$namespace"}[$__rate_interval])) > 0
      - title: Errors
        about: The share of 5xx responses, and of responses interrupted by the client or the store.
        unit: percentunit
        queries:
          "{{status}}": sum by (status) (rate(kvs_requests_total{namespace=~"$namespace",status=~"5xx|none"}[$__rate_interval])) / on () group_left sum(rate(kvs_requests_total{namespace=~"$namespace"}[$__rate_interval]))
      - title: Latency
        about: The 99th percentile by method, including the transfer of the value.
        unit: s
        queries:
          "{{method}}": histogram_quantile(0.99, sum by (le, method) (rate(kvs_request_duration_seconds_bucket{namespace=~"$namespace"}[$__rate_interval])))
      - title: Saturation
        about: Client connections and requests in flight. --max-connections sets the limit per Pod.
        unit: short
        queries:
          "connections: {{pod}}": sum by (pod) (kvs_connections{namespace=~"$namespace"})
          "in flight: {{pod}}": sum by (pod) (kvs_requests_in_flight{namespace=~"$namespace"})
      - title: Ready
        about: Ready and unready processes, as reported by `/readyz`.
        unit: short
        stack: true
        queries:
          ready: sum(process_ready{namespace=~"$namespace"} and on (instance) hippocampus_build_info{component="http-kvs"})
          not ready: count((process_ready{namespace=~"$namespace"} and on (instance) hippocampus_build_info{component="http-kvs"}) == 0)
  - title: Storage
    panels:
      - title: Store errors
        about: Failed store operations by kind. `cancelled` means that the client disconnected or the process stopped.
        unit: cps
        queries:
          "{{kind}}": sum by (kind) (rate(kvs_store_errors_total{namespace=~"$namespace"}[$__rate_interval]))
      - title: Transfer
        about: Bytes of values that clients wrote and read.
        unit: Bps
        queries:
          written: sum(rate(kvs_received_bytes_total{namespace=~"$namespace"}[$__rate_interval]))
          read: sum(rate(kvs_sent_bytes_total{namespace=~"$namespace"}[$__rate_interval]))
      - title: Local cache
        about: Reads with --cache-dir by result, and failed operations on that directory.
        unit: cps
        queries:
          "{{result}}": sum by (result) (rate(kvs_cache_reads_total{namespace=~"$namespace"}[$__rate_interval]))
          errors: sum(rate(kvs_cache_errors_total{namespace=~"$namespace"}[$__rate_interval]))
      - title: Memory
        about: Memory used by each Pod. --part-memory limits the buffers for uploads to S3.
        unit: bytes
        queries:
          "{{pod}}": sum by (pod) (process_resident_memory_bytes{namespace=~"$namespace"} and on (instance) kvs_connections)
