# The metrics that every program except exporter-merger has.
metrics:
  hippocampus_build_info{component,version}: Always 1. Join on it to tell components apart. A sidecar's `component` is `exactly-one-pod-sidecar` or `at-least-semaphore-pod-sidecar`.
  process_cpu_seconds_total: User and system CPU time.
  process_resident_memory_bytes: Resident memory.
  process_virtual_memory_bytes: Virtual memory.
  process_open_fds: Open file descriptors.
  process_max_fds: The limit on open file descriptors.
  process_start_time_seconds: The start of the process, in Unix time.
  process_ready: 1 if `/readyz` succeeds within 2 s, checked at each scrape. The hooks' sidecars do not have it.
  otlp_spans_exported_total: Spans exported. Only the webhooks, http-kvs and cortex-api export traces.
  otlp_spans_dropped_total{reason}: "Spans dropped: `queue_full`, `rejected` or `unreachable`."
  metrics_label_sets_dropped_total{metric}: Label sets beyond a metric's limit of 1,000 series. They share one series with `overflow="true"`.
  metrics_conflicts_total{metric}: Attempts to register one name with two types. This indicates a bug.
