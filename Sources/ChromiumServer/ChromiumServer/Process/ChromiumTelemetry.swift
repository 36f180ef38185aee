package import Logging
import Metrics
import ServiceKit

/// Logs and metrics of the process.
package struct ChromiumTelemetry: Sendable {
  package let logger: Logger
  let registry: PrometheusRegistry

  /// Sets logs and metrics up for the whole process. Call once, first of all.
  package init(bootstrap level: Logger.Level) {
    JSONLogHandler.bootstrap(level: level)
    registry = PrometheusRegistry(component: "chrome-devtools-protocol-server")
    for (name, help) in Self.helps {
      registry.describe(name, help: help, buckets: Self.buckets[name])
    }
    MetricsSystem.bootstrap(registry)
    logger = Logger(label: "chrome-devtools-protocol-server")
  }

  private static let buckets: [String: [Double]] = [
    // From 64 MiB to 4 GiB.
    "chromium_session_memory_bytes": (0..<13).map { exponent in
      (64.0 * 1_048_576) * Double(1 << (exponent / 2)) * (exponent.isMultiple(of: 2) ? 1 : 1.5)
    },
    // Clients wait for 30 s, unless --queue-timeout says otherwise.
    "chromium_queue_wait_seconds": [0.01, 0.1, 0.5, 1, 2.5, 5, 10, 20, 30, 60, 120, 300],
  ]

  private static let helps = [
    "chromium_sessions": "Sessions that there are.",
    "chromium_sessions_total": "Sessions that have ended, by what has ended them.",
    "chromium_queue_length": "Clients that wait for a session.",
    "chromium_queue_wait_seconds": "How long clients have waited for a place.",
    "chromium_start_seconds": "From the start of a browser's process to its first answer.",
    "chromium_crashes_total": "Browsers that have ended unexpectedly, or did not come up.",
    "chromium_leaked_processes": "Processes that have outlived their browsers; must stay 0.",
    "chromium_memory_bytes":
      "Memory of all browsers, shared pages divided among those who share them.",
    "chromium_session_memory_bytes":
      "Memory of a session's browser at the end of the session (--isolation browser).",
    "chromium_refused_clients_total": "Requests of clients that got nothing, by reason.",
    "chromium_refused_commands_total": "Commands of clients that did not go to the browser.",
    "chromium_refused_connections_total":
      "Connections of pages to addresses that they may not reach.",
  ]
}
