import CoreMetrics
import Metrics

/// Metrics about browser processes.
struct BrowserMetrics: Sendable {
  let start = Timer(label: "chromium_start_seconds")
  let crashes = Counter(label: "chromium_crashes_total")
  let leaked = Gauge(label: "chromium_leaked_processes")
  let memory = Gauge(label: "chromium_memory_bytes")
}
