import HTTPClient
import Logging
import Metrics
import Synchronization

/// Counts the outcomes of one provider's requests, and logs its failures.
///
/// It logs at most one failure every ten seconds, with the number suppressed since.
package final class ProviderMonitor: Sendable {
  private struct Throttle {
    var until = ContinuousClock.now
    var suppressed = 0
  }

  private static let logInterval = Duration.seconds(10)

  private let labels: [(String, String)]
  private let failovers: Counter
  private let cooldowns: Counter
  private let responsesByStatus = Mutex<[Int: Counter]>([:])
  private let logger: Logger
  private let throttle = Mutex(Throttle())

  init(provider: String, logger: Logger) {
    var logger = logger
    logger[metadataKey: "provider"] = "\(provider)"
    self.logger = logger
    labels = [("provider", provider)]
    failovers = Counter(label: "cortex_provider_failovers_total", dimensions: labels)
    cooldowns = Counter(label: "cortex_provider_cooldowns_total", dimensions: labels)
  }

  func record(_ response: HTTPUpstreamResponse) {
    let status = response.status
    responsesByStatus.withLock { counters in
      if let counter = counters[status] { return counter }
      let counter = counter(outcome: String(status))
      counters[status] = counter
      return counter
    }.increment()
    guard [401, 402, 403, 408, 429].contains(status) || status >= 500 else { return }
    var details: Logger.Metadata = ["status": "\(status)"]
    if let name = response.header("x-request-id") {
      details["provider_request"] = "\(name.prefix(128))"
    }
    log(details)
  }

  func record(_ error: HTTPUpstreamError) {
    counter(outcome: Self.label(error.kind)).increment()
    switch error.kind {
    // These are not the provider's failures.
    case .cancelled, .shutDown, .sourceFailed: return
    default: log(["kind": "\(error.kind)", "error": "\(error)"])
    }
  }

  /// Reports what the provider's refusals have taught about one of its models.
  func recordAdaptations(_ adaptations: [String], model: String?) {
    Counter(label: "cortex_provider_adaptations_total", dimensions: labels).increment()
    logger.notice(
      "Adapted requests to a provider",
      metadata: [
        "model": "\((model ?? "").prefix(128))",
        "adaptations": "\(adaptations.joined(separator: "; "))",
      ])
  }

  func recordHealth(isHealthy: Bool, model: String?) {
    logger.log(
      level: isHealthy ? .notice : .warning,
      isHealthy ? "A provider has recovered" : "A provider is tried last until a probe succeeds",
      metadata: ["model": "\((model ?? "").prefix(128))"])
  }

  func recordCooldown() { cooldowns.increment() }

  /// Counts a request for which the provider is passed over.
  package func recordSkip(reason: String) {
    Counter(label: "cortex_provider_skips_total", dimensions: labels + [("reason", reason)])
      .increment()
  }

  func recordFailover(reason: String) {
    failovers.increment()
    logger.debug("Failing over to the next provider", metadata: ["reason": "\(reason)"])
  }

  private func counter(outcome: String) -> Counter {
    Counter(label: "cortex_provider_answers_total", dimensions: labels + [("outcome", outcome)])
  }

  private func log(_ details: Logger.Metadata) {
    let now = ContinuousClock.now
    let suppressed = throttle.withLock { throttle -> Int? in
      guard throttle.until <= now else {
        throttle.suppressed += 1
        return nil
      }
      return exchange(&throttle, with: Throttle(until: now + Self.logInterval)).suppressed
    }
    guard let suppressed else { return }
    var metadata = details
    if suppressed > 0 { metadata["suppressed"] = "\(suppressed)" }
    logger.warning("A provider is failing", metadata: metadata)
  }

  /// Names a transport failure in metrics and spans.
  static func label(_ kind: HTTPUpstreamError.Kind) -> String {
    switch kind {
    case .configuration: "configuration"
    case .notConnected: "not_connected"
    case .busy: "busy"
    case .timedOut: "timed_out"
    case .closed: "closed"
    case .malformed: "malformed"
    case .evicted: "gave_way"
    case .sourceFailed: "client_failed"
    case .cancelled: "cancelled"
    case .shutDown: "stopping"
    }
  }
}
