import HTTPClient
import Logging
import Synchronization

/// Counts the outcome of each provider request, and logs failures.
///
/// It logs at most one failure per provider every ten seconds, with the number suppressed since.
final class ProviderMonitor: Sendable {
  private struct Throttle {
    var until: ContinuousClock.Instant
    var suppressed = 0
  }

  private static let logInterval = Duration.seconds(10)

  private let metrics: GatewayMetrics
  private let logger: Logger
  private let throttles = Mutex<[String: Throttle]>([:])

  init(metrics: GatewayMetrics, logger: Logger) {
    self.metrics = metrics
    self.logger = logger
  }

  func record(_ response: HTTPUpstreamResponse, of provider: String) {
    metrics.countProviderResponse(provider, "\(response.status)")
    guard response.status == 401 || response.status == 429 || response.status >= 500 else { return }
    var details: Logger.Metadata = ["status": "\(response.status)"]
    if let name = response.header("x-request-id") {
      details["provider_request"] = "\(name.prefix(128))"
    }
    log(provider, details)
  }

  func record(_ error: HTTPUpstreamError, of provider: String) {
    metrics.countProviderResponse(provider, Self.label(error.kind))
    switch error.kind {
    // These are not the provider's failures.
    case .cancelled, .shutDown, .sourceFailed: return
    default: log(provider, ["kind": "\(error.kind)", "error": "\(error)"])
    }
  }

  /// Reports what a provider's refusals have taught about one of its models.
  func recordAdaptations(_ adaptations: [String], of provider: String, model: String?) {
    metrics.countAdaptation(provider)
    logger.notice(
      "Adapted requests to a provider",
      metadata: [
        "provider": "\(provider)", "model": "\((model ?? "").prefix(128))",
        "adaptations": "\(adaptations.joined(separator: "; "))",
      ])
  }

  func recordCooldown(of provider: String) { metrics.countCooldown(provider) }

  func recordRetry() { metrics.countRetry() }

  func recordFailover(from provider: String, reason: String) {
    metrics.countFailover(provider)
    let metadata: Logger.Metadata = ["provider": "\(provider)", "reason": "\(reason)"]
    logger.debug("Failing over to the next provider", metadata: metadata)
  }

  private func log(_ provider: String, _ details: Logger.Metadata) {
    let now = ContinuousClock.now
    let suppressed = throttles.withLock { throttles -> Int? in
      if var throttle = throttles[provider], throttle.until > now {
        throttle.suppressed += 1
        throttles[provider] = throttle
        return nil
      }
      let suppressed = throttles[provider]?.suppressed ?? 0
      throttles[provider] = Throttle(until: now + Self.logInterval)
      return suppressed
    }
    guard let suppressed else { return }
    var metadata = details
    metadata["provider"] = "\(provider)"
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
