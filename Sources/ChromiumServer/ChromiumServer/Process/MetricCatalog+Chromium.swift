package import ServiceKit

extension MetricCatalog {
  /// The metrics of `chrome-devtools-protocol-server`.
  package static let chromium = MetricCatalog(help: helpTexts, buckets: bucketBounds)

  private static let bucketBounds: [String: [Double]] = [
    // From 64 MiB to 4 GiB.
    "chromium_session_memory_bytes": (0..<13).map { exponent in
      (64.0 * 1_048_576) * Double(1 << (exponent / 2)) * (exponent.isMultiple(of: 2) ? 1 : 1.5)
    },
    // The default --queue-timeout is 30 s.
    "chromium_queue_wait_seconds": [0.01, 0.1, 0.5, 1, 2.5, 5, 10, 20, 30, 60, 120, 300],
  ]

  private static let helpTexts = [
    "chromium_sessions": "Active sessions.",
    "chromium_sessions_total": "Ended sessions, by reason.",
    "chromium_queue_length": "Clients queued for a session.",
    "chromium_queue_wait_seconds": "Time that clients spent in the session queue.",
    "chromium_start_seconds": "Time from launching a browser to its first response.",
    "chromium_crashes_total": "Browsers that crashed or failed to start.",
    "chromium_leaked_processes": "Browser processes that could not be killed. Should be 0.",
    "chromium_memory_bytes":
      "Proportional set size (PSS) of all browser processes.",
    "chromium_session_memory_bytes":
      "Memory of a session's browser at the end of the session.",
    "chromium_refused_clients_total": "Rejected client requests, by reason.",
    "chromium_refused_commands_total": "Client commands that the server rejected.",
    "chromium_refused_connections_total":
      "Connections from pages that the SSRF filter blocked.",
  ]
}
