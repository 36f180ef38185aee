package import Prometheus

/// The `hippocampus_build_info` metric, which identifies the program for PromQL joins.
///
/// Programs share metric names: both admission webhooks have `admissions_total`. A label on
/// every series would be wasteful and could clash with target labels
/// (https://prometheus.io/docs/instrumenting/writing_exporters/#target-labels-not-static-scraped-labels).
package enum BuildInfo {
  /// Returns the metric. `component` names the program or its role.
  package static func family(
    component: String, version: String = CommandLineProgram.version
  ) -> MetricFamily {
    let name = MetricName(sanitizing: "hippocampus_build_info")
    let labels = [
      MetricLabel(sanitizing: "component", component), MetricLabel(sanitizing: "version", version),
    ]
    return MetricFamily(
      name, .gauge, help: "Always 1; the labels identify the program and its version.",
      samples: [Sample(name, labels: labels, value: 1)])
  }
}
