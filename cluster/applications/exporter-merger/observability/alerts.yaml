# Prometheus alerting rules. See docs/how-to/monitoring.md for setup and prerequisites.
groups:
  - name: exporter-merger
    rules:
      - alert: ExporterMergerSourceMissing
        expr: |
          count by (namespace, merger_url) (avg_over_time(exporter_merger_source_up[10m]) < 0.5)
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: The metrics of {{ $labels.merger_url }} are missing from {{ $value }} Pods in {{ $labels.namespace }}
          description: >-
            Alerts that depend on these metrics cannot fire. The log of exporter-merger gives the reason.
            Check the exporter at that URL.
          runbook_url: https://github.com/OWNER/REPOSITORY/blob/main/docs/troubleshooting.md#scrape-failed-source-omitted
