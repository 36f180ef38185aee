about: Scrapes of the exporters that exporter-merger combines.
variables:
  namespace: exporter_merger_source_up
rows:
  - title: Scrapes
    panels:
      - title: Traffic
        about: Samples per scrape by source, summed over all Pods.
        unit: short
        stack: true
        queries:
          "{{merger_url}}": sum by (merger_url) (exporter_merger_source_scrape_samples{namespace=~"$namespace"})
      - title: Errors
        about: Failed scrapes of a source, by reason.
        unit: cps
        queries:
          "{{reason}} {{merger_url}}": sum by (reason, merger_url) (rate(exporter_merger_source_scrape_errors_total{namespace=~"$namespace"}[$__rate_interval])) > 0
      - title: Latency
        about: Time to scrape each source, in the slowest Pod.
        unit: s
        queries:
          "{{merger_url}}": max by (merger_url) (exporter_merger_source_scrape_duration_seconds{namespace=~"$namespace"})
      - title: Saturation
        about: Sources omitted because they exceeded the timeout or a size limit.
        unit: cps
        queries:
          "{{reason}}": sum by (reason) (rate(exporter_merger_source_scrape_errors_total{namespace=~"$namespace",reason=~"timeout|too_large"}[$__rate_interval]))
      - title: Memory
        about: Memory used by the merger. It grows with the sources' responses, which --max-total-bytes limits.
        unit: bytes
        queries:
          "{{pod}}": sum by (pod) (exporter_merger_process_resident_memory_bytes{namespace=~"$namespace"})
      - title: CPU
        about: CPU cores used by each merger.
        unit: short
        queries:
          "{{pod}}": sum by (pod) (rate(exporter_merger_process_cpu_seconds_total{namespace=~"$namespace"}[$__rate_interval]))
  - title: Merging
    panels:
      - title: Source availability
        about: The share of Pods whose last scrape of the source succeeded.
        unit: percentunit
        queries:
          "{{merger_url}}": avg by (merger_url) (exporter_merger_source_up{namespace=~"$namespace"})
      - title: Duplicate samples
        about: Samples that repeat an earlier series. Only the first is kept.
        unit: cps
        queries:
          "{{merger_url}}": sum by (merger_url) (rate(exporter_merger_source_duplicate_samples_total{namespace=~"$namespace"}[$__rate_interval])) > 0
      - title: Type conflicts
        about: Samples whose metric has a different type in another source.
        unit: cps
        queries:
          "{{merger_url}}": sum by (merger_url) (rate(exporter_merger_source_conflicting_samples_total{namespace=~"$namespace"}[$__rate_interval])) > 0
