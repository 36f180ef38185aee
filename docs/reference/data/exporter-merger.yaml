metrics:
  exporter_merger_source_up{merger_url}: "1 if the source's metrics are in this response, otherwise 0."
  exporter_merger_source_scrape_duration_seconds{merger_url}: "Time taken to read the source."
  exporter_merger_source_scrape_samples{merger_url}: "Samples from the source in this response, excluding duplicates."
  exporter_merger_source_scrape_errors_total{merger_url,reason}: "Failed scrapes of the source. The reason is `connection`, `timeout`, `status`, `too_large`, `encoding`, `syntax` or `file`."
  exporter_merger_source_duplicate_samples_total{merger_url}: "Samples that were dropped because the response already had the same series."
  exporter_merger_source_conflicting_samples_total{merger_url}: "Samples that were served untyped, because their type or name conflicts with another metric."
  exporter_merger_process_cpu_seconds_total: "User and system CPU time of exporter-merger itself."
  exporter_merger_process_resident_memory_bytes: "Resident memory size."
  exporter_merger_process_virtual_memory_bytes: "Virtual memory size."
  exporter_merger_process_open_fds: "Open file descriptors."
  exporter_merger_process_max_fds: "The limit on open file descriptors."
  exporter_merger_process_start_time_seconds: "The start time of the process, as a Unix timestamp."
  hippocampus_build_info{component,version}: "Always 1. The labels identify the program and its version."
tables:
  Source URLs:
    note: "Credentials and query strings never appear in labels or logs. A source's own `merger_url` label is renamed to `exported_merger_url`."
    columns: [URL, Meaning]
    rows:
      "http://host:port/path, https://…": "An HTTP endpoint. Up to five redirects are followed. `user:password@` is sent as Basic authentication, but not to another host."
      "unix:/socket, unix:/socket:/path": "HTTP over a Unix socket. The default path is `/metrics`. Redirects are not followed."
      "file:/path": "A file that is read for each scrape. It is parsed as OpenMetrics if it ends with `# EOF`, and otherwise as Prometheus text, which must end with a line end. Write it under another name and rename it, so that no scrape sees half of it."
  Scrape failure reasons:
    columns: [Reason, Meaning]
    rows:
      "connection": "The connection failed, or closed before the response was complete."
      "timeout": "The response was not received and parsed within `--timeout`."
      "status": "The HTTP status was not 200."
      "too_large": "The response exceeded `--max-body-bytes` or `--max-total-bytes`."
      "encoding": "The content encoding is unsupported, or the compressed data is corrupt."
      "syntax": "The response is not valid Prometheus text, OpenMetrics or protobuf, or exceeds a limit of the parser."
      "file": "A metrics file, a bearer token file or a TLS file cannot be read or is invalid."
