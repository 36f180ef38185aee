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
          summary: "Pods in {{ $labels.namespace }} without the metrics of {{ $labels.merger_url }}: {{ $value }}"
          description: >-
            Alerts that are made of these metrics stay silent, whatever happens. The log of exporter-merger
            says why the source is left out; look at the exporter behind that address.
          runbook: cluster/applications/exporter-merger/README.md#alerts
