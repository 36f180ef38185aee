import Core
import HTTPClient
import Logging
import NIOCore
import NIOHTTP1
import NIOPosix
import ServiceKit
import ServiceLifecycle
import Synchronization

/// Posts encoded batches of spans to the OpenTelemetry collector, with retries.
final class OTLPDelivery: Sendable {
  enum Result: Sendable {
    case accepted
    /// The collector rejected the batch permanently.
    case rejected
    case unreachable
  }

  private enum Outcome {
    case final(Result, reason: String)
    /// A retryable failure, with the collector's `Retry-After` if it sent one.
    case retry(after: Duration?, reason: String)
  }

  private let configuration: OTLPConfiguration
  /// `nil` if the endpoint or a header is invalid.
  private let collector: (client: HTTPUpstream, request: HTTPUpstreamRequest)?
  private let logger: Logger
  private let isFailing = Mutex(false)

  private static let maximumResponseBytes = 64 * 1024

  init(_ configuration: OTLPConfiguration, logger: Logger) {
    self.configuration = configuration
    self.logger = logger
    guard let url = try? ServerURL(configuration.endpoint), let origin = HTTPOrigin(url),
      let headers = Self.headers(configuration)
    else {
      collector = nil
      return
    }
    var settings = HTTPUpstreamConfiguration(origin: origin)
    settings.connectTimeout = configuration.timeout
    settings.waitTimeout = configuration.timeout
    settings.responseTimeout = configuration.timeout
    settings.bodyIdleTimeout = configuration.timeout
    settings.allowsCloseDelimitedBodies = true
    let client = try? HTTPUpstream(
      configuration: settings, eventLoopGroup: MultiThreadedEventLoopGroup.singleton.next())
    collector = client.map { ($0, HTTPUpstreamRequest(.POST, url.target, headers: headers)) }
  }

  /// Returns `nil` if a configured header could break the framing of the request (RFC 9110,
  /// section 5). The client sends headers unchecked.
  private static func headers(_ configuration: OTLPConfiguration) -> HTTPHeaders? {
    var headers: HTTPHeaders = ["Content-Type": "application/json"]
    for (name, value) in configuration.headers {
      guard name.utf8.allSatisfy(\.isHTTPTokenByte),
        value.reveal.utf8.allSatisfy({ $0 == 0x09 || ($0 >= 0x20 && $0 != 0x7f) })
      else { return nil }
      headers.replaceOrAdd(name: name, value: value.reveal)
    }
    headers.remove(name: "Content-Length")
    headers.remove(name: "Transfer-Encoding")
    return headers
  }

  func shutdown() { collector?.client.abort() }

  /// - Parameter end: If set, only one attempt is made, and it ends by then.
  func send(_ body: [UInt8], until end: ContinuousClock.Instant?) async -> Result {
    var backoff = Backoff(
      initial: configuration.retryDelay, maximum: configuration.maximumRetryDelay)
    var attempt = 0
    while true {
      let remaining = end.map { max(.zero, $0 - .now) } ?? configuration.timeout
      switch await post(body, timeout: min(remaining, configuration.timeout)) {
      case .final(let result, let reason):
        logTransition(result == .accepted ? nil : reason)
        return result
      case .retry(let after, let reason):
        logTransition(reason)
        attempt += 1
        guard end == nil, attempt <= configuration.retries, !Task.isShuttingDownGracefully else {
          return .unreachable
        }
        let wait = min(max(backoff.next(), after ?? .zero), configuration.maximumRetryDelay)
        // A graceful shutdown cuts the delay short.
        try? await cancelWhenGracefulShutdown { try await Task.sleep(for: wait) }
        if Task.isCancelled { return .unreachable }
      }
    }
  }

  private func post(_ body: [UInt8], timeout: Duration) async -> Outcome {
    guard let (client, template) = collector else {
      return .retry(after: nil, reason: "the endpoint or a header is invalid")
    }
    var request = template
    request.body = .bytes([ByteBuffer(bytes: body)])
    let deadline = ContinuousClock.now + timeout
    do {
      let response = try await withDeadline(deadline) { [request] in
        try await client.send(request)
      }
      // Reading the body lets the connection be reused.
      _ = try? await withDeadline(deadline) {
        try await response.collect(upTo: Self.maximumResponseBytes)
      }
      return Self.outcome(of: response)
    } catch is DeadlineExceededError {
      return .retry(after: nil, reason: "the request timed out")
    } catch {
      return .retry(after: nil, reason: "\(error)")
    }
  }

  /// https://opentelemetry.io/docs/specs/otlp/#failures-1: 429, 502, 503 and 504 are retryable.
  private static func outcome(of response: HTTPUpstreamResponse) -> Outcome {
    switch response.status {
    case 200..<300: return .final(.accepted, reason: "")
    case 429, 502, 503, 504:
      let seconds = response.headers.first(name: "Retry-After").flatMap { UInt16($0) }
      return .retry(
        after: seconds.map { .seconds(Int($0)) }, reason: "status \(response.status)")
    default: return .final(.rejected, reason: "status \(response.status)")
    }
  }

  /// Logs when exporting starts to fail, and when it works again, not every failure.
  private func logTransition(_ failure: String?) {
    let changed = isFailing.withLock { isFailing in
      defer { isFailing = failure != nil }
      return isFailing != (failure != nil)
    }
    guard changed else { return }
    if let failure {
      logger.warning(
        "Trace export failed, dropping spans",
        metadata: ["endpoint": "\(configuration.endpoint)", "error": "\(failure)"])
    } else {
      logger.info(
        "Trace export recovered", metadata: ["endpoint": "\(configuration.endpoint)"])
    }
  }
}
