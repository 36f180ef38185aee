about: Client sessions and their browsers.
variables:
  namespace: chromium_sessions
rows:
  - title: Sessions
    panels:
      - title: Traffic
        about: Sessions ended per minute, by reason.
        unit: cpm
        stack: true
        queries:
          "{{end}}": sum by (end) (rate(chromium_sessions_total{namespace=~"$namespace"}[$__rate_interval])) * 60
      - title: Errors
        about: Browsers that crashed or failed to start, and processes that could not be killed.
        unit: short
        queries:
          crashes: sum(increase(chromium_crashes_total{namespace=~"$namespace"}[$__rate_interval]))
          leaked processes: sum(chromium_leaked_processes{namespace=~"$namespace"})
      - title: Latency
        about: The 95th percentile of queue time and browser start time. Values above 10 s appear as 10 s.
        unit: s
        queries:
          wait: histogram_quantile(0.95, sum by (le) (rate(chromium_queue_wait_seconds_bucket{namespace=~"$namespace"}[$__rate_interval])))
          start: histogram_quantile(0.95, sum by (le) (rate(chromium_start_seconds_bucket{namespace=~"$namespace"}[$__rate_interval])))
      - title: Saturation
        about: Active sessions and queued clients. --concurrency and --queue set the limits per Pod.
        unit: short
        queries:
          "sessions: {{pod}}": sum by (pod) (chromium_sessions{namespace=~"$namespace"})
          "waiting: {{pod}}": sum by (pod) (chromium_queue_length{namespace=~"$namespace"})
      - title: Ready
        about: Ready and unready processes, as reported by `/readyz`.
        unit: short
        stack: true
        queries:
          ready: sum(process_ready{namespace=~"$namespace"} and on (instance, merger_url) hippocampus_build_info{component="chrome-devtools-protocol-server"})
          not ready: count((process_ready{namespace=~"$namespace"} and on (instance, merger_url) hippocampus_build_info{component="chrome-devtools-protocol-server"}) == 0)
  - title: Browsers
    panels:
      - title: Memory
        about: Memory used by each Pod's browsers, and by the server itself.
        unit: bytes
        queries:
          "browsers: {{pod}}": sum by (pod) (chromium_memory_bytes{namespace=~"$namespace"})
          "server: {{pod}}": sum by (pod) (process_resident_memory_bytes{namespace=~"$namespace"} and on (instance) chromium_sessions)
      - title: Memory per session
        about: The median and 95th percentile at the end of a session.
        unit: bytes
        queries:
          median: histogram_quantile(0.5, sum by (le) (rate(chromium_session_memory_bytes_bucket{namespace=~"$namespace"}[$__rate_interval])))
          p95: histogram_quantile(0.95, sum by (le) (rate(chromium_session_memory_bytes_bucket{namespace=~"$namespace"}[$__rate_interval])))
      - title: Refused clients
        about: Refused clients by reason. For `queue_full` and `queue_timeout`, raise --concurrency or add Pods.
        unit: cps
        stack: true
        queries:
          "{{reason}}": sum by (reason) (rate(chromium_refused_clients_total{namespace=~"$namespace"}[$__rate_interval])) > 0
      - title: Blocked commands and connections
        about: Client commands and page connections that the server blocked.
        unit: cps
        queries:
          commands: sum(rate(chromium_refused_commands_total{namespace=~"$namespace"}[$__rate_interval]))
          connections: sum(rate(chromium_refused_connections_total{namespace=~"$namespace"}[$__rate_interval]))
