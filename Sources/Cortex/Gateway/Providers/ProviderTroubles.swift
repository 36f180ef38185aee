import HTTPClient
import Logging
import Synchronization

/// Counts what comes of each attempt, and says in the log when a provider is in trouble: at once, and
/// then not more often than every ten seconds, with how often that was meanwhile.
final class ProviderTroubles: Sendable {
  private struct Silence {
    var until: ContinuousClock.Instant
    var unsaid = 0
  }

  private static let pause = Duration.seconds(10)

  private let metrics: GatewayMetrics
  private let logger: Logger
  private let now: @Sendable () -> ContinuousClock.Instant
  private let silences = Mutex<[String: Silence]>([:])

  init(
    metrics: GatewayMetrics, logger: Logger,
    now: @escaping @Sendable () -> ContinuousClock.Instant = { .now }
  ) {
    self.metrics = metrics
    self.logger = logger
    self.now = now
  }

  func note(_ response: HTTPUpstreamResponse, of provider: String) {
    metrics.countAnswer(provider, "\(response.status)")
    guard response.status == 429 || response.status >= 500 else { return }
    var details: Logger.Metadata = ["status": "\(response.status)"]
    if let name = response.header("x-request-id") {
      details["provider_request"] = "\(name.prefix(128))"
    }
    report(provider, details)
  }

  func note(_ error: HTTPUpstreamError, of provider: String) {
    metrics.countAnswer(provider, Self.name(error.kind))
    switch error.kind {
    // Nothing that it has done.
    case .cancelled, .shutDown, .sourceFailed: return
    default: report(provider, ["kind": "\(error.kind)", "error": "\(error)"])
    }
  }

  private func report(_ provider: String, _ details: Logger.Metadata) {
    let now = now()
    let unsaid = silences.withLock { silences -> Int? in
      if var silence = silences[provider], silence.until > now {
        silence.unsaid += 1
        silences[provider] = silence
        return nil
      }
      let unsaid = silences[provider]?.unsaid ?? 0
      silences[provider] = Silence(until: now + Self.pause)
      return unsaid
    }
    guard let unsaid else { return }
    var metadata = details
    metadata["provider"] = "\(provider)"
    if unsaid > 0 { metadata["unsaid"] = "\(unsaid)" }
    logger.warning("a provider fails", metadata: metadata)
  }

  private static func name(_ kind: HTTPUpstreamError.Kind) -> String {
    switch kind {
    case .configuration: "configuration"
    case .notConnected: "not_connected"
    case .busy: "busy"
    case .timedOut: "timed_out"
    case .closed: "closed"
    case .malformed: "malformed"
    case .gaveWay: "gave_way"
    case .sourceFailed: "client_failed"
    case .cancelled: "cancelled"
    case .shutDown: "stopping"
    }
  }
}
