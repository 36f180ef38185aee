package import Prometheus

/// Which program a process runs, as a metric that others are joined with.
///
/// Programs share names of metrics: both hooks have `admissions_total`. A label on each series would
/// cost every one of them, and clash with those that a scrape configuration sets
/// (https://prometheus.io/docs/instrumenting/writing_exporters/#target-labels-not-static-scraped-labels).
package enum BuildInfo {
  /// - Parameter component: the program, or which of its roles it plays.
  package static func family(
    component: String, version: String = CommandLineProgram.version
  ) -> MetricFamily {
    let name = MetricName(sanitizing: "hippocampus_build_info")
    let labels = [
      MetricLabel(sanitizing: "component", component), MetricLabel(sanitizing: "version", version),
    ]
    return MetricFamily(
      name, .gauge, help: "1: which program this is, and which version of it.",
      samples: [Sample(name, labels: labels, value: 1)])
  }
}
