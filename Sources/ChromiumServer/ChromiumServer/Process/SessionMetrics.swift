import CoreMetrics
import Metrics

/// Metrics about clients' browser sessions and rejected requests.
struct SessionMetrics: Sendable {
  let active = Gauge(label: "chromium_sessions")
  let queue = Gauge(label: "chromium_queue_length")
  let wait = Timer(label: "chromium_queue_wait_seconds")
  let memory = Recorder(label: "chromium_session_memory_bytes")
  let refusedCommands = Counter(label: "chromium_refused_commands_total")
  let ended: [String: Counter]
  private let refusedClients: [RequestError.Cause: Counter]

  init() {
    var ended: [String: Counter] = [:]
    for name in SessionEndReason.names {
      ended[name] = Counter(label: "chromium_sessions_total", dimensions: [("end", name)])
    }
    self.ended = ended
    refusedClients = Dictionary(
      uniqueKeysWithValues: RequestError.Cause.allCases.map { cause in
        let labels = [("reason", cause.rawValue)]
        return (cause, Counter(label: "chromium_refused_clients_total", dimensions: labels))
      })
  }

  func count(_ error: RequestError) {
    if let cause = error.cause { refusedClients[cause]?.increment() }
  }
}
