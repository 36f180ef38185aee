import HTTPClient
import LLMProtocols
import NIOCore
import NIOHTTP1
import OTLP
import Synchronization

/// Sends requests to the upstream LLM providers in configured order, with failover and retries.
final class ProviderPool: Sendable {
  private let providers: [Provider]
  private let monitor: ProviderMonitor
  private let tracing: RequestTracing
  private let retryBudget = Mutex(RetryBudget(now: monotonicTime()))

  init(_ providers: [Provider], monitor: ProviderMonitor, tracing: RequestTracing) {
    self.providers = providers
    self.monitor = monitor
    self.tracing = tracing
  }

  /// Whether the model affects where a request goes or how it is written.
  var routesByModel: Bool {
    providers.count > 1
      || providers.contains {
        !$0.configuration.modelNames.isEmpty || $0.configuration.style == .azure
      }
  }

  /// Returns the providers that serve a model, or throws a 404 if there are none.
  func candidates(for model: String?) throws(APIError) -> [Provider] {
    let candidates = providers.filter { $0.configuration.serves(model) }
    guard !candidates.isEmpty else { throw .modelNotFound(model ?? "") }
    return candidates
  }

  /// Returns the client's headers that a provider may see, plus the current trace context.
  func headers(forwarding clientHeaders: HTTPHeaders) -> HTTPHeaders {
    var headers = ForwardedHeaders.toProvider(clientHeaders)
    tracing.inject(into: &headers)
    return headers
  }

  /// Tries each candidate until one gives a final response. If all fail, waits and starts over, as
  /// far as the retry budget allows.
  ///
  /// A request is repeated only before any output has reached the client: when a provider is
  /// unreachable, closes the connection without a response, or is overloaded.
  ///
  /// - Parameter exchange: Sends the request, once for each provider and API key that is tried. If
  ///   it throws an `APIError`, the next provider is tried, and the error is thrown only if no
  ///   provider responds.
  func send(
    _ call: ProviderCall, exchange: (ProviderSender) async throws -> ProviderReply
  ) async throws -> ProviderReply {
    let candidates = try candidates(for: call.model)
    retryBudget.withLock { $0.callBegan(at: monotonicTime()) }
    var attemptNumber = 1
    while true {
      let attempt = try await attempt(call, candidates, exchange)
      guard call.allowsRetries, let retryAfter = attempt.minimumRetryDelay(call.endpoint),
        let delay = retryBudget.withLock({
          $0.delay(afterAttempt: attemptNumber, retryAfter: retryAfter, at: monotonicTime())
        })
      else { return try attempt.result() }
      monitor.recordRetry()
      attempt.close()
      try await Task.sleep(for: delay)
      attemptNumber += 1
    }
  }

  /// Like `send(_:exchange:)`, with one request for each provider.
  ///
  /// - Parameter body: Returns the body, given a provider's name for the model.
  func send(
    _ call: ProviderCall, headers: HTTPHeaders,
    body: (_ model: String?) async throws(APIError) -> ByteBuffer?
  ) async throws -> ProviderReply {
    try await send(call) { sender in
      let content = try await body(sender.provider.upstreamName(of: call.model))
      return try await sender.send(call, headers: headers, body: content)
    }
  }

  /// Like `send(_:headers:body:)` for JSON, which is encoded off the event loop if it is large.
  func sendJSON(
    _ call: ProviderCall, headers: HTTPHeaders, byteCount: Int,
    body: (_ model: String?) throws(APIError) -> [UInt8]
  ) async throws -> ProviderReply {
    var headers = headers
    headers.replaceOrAdd(name: "Content-Type", value: "application/json")
    return try await send(call, headers: headers) { model throws(APIError) in
      try await CPUOffload.run(byteCount: byteCount) { () throws(APIError) in
        ByteBuffer(bytes: try body(model))
      }
    }
  }

  /// Streams a body to the first candidate. There is no failover, because it can be read only once.
  func send(
    _ call: ProviderCall, headers: HTTPHeaders, length: Int?, from source: any HTTPBodySource
  ) async throws -> ProviderReply {
    try await ProviderSender(provider: candidates(for: call.model)[0], monitor: monitor)
      .send(call, headers: headers, body: .stream(length: length), from: source)
  }

  /// Fails all current and future requests.
  func abort() {
    for provider in providers { provider.abort() }
  }

  private func attempt(
    _ call: ProviderCall, _ candidates: [Provider],
    _ exchange: (ProviderSender) async throws -> ProviderReply
  ) async throws -> Attempt {
    var attempt = Attempt()
    for provider in candidates {
      let isLast = provider === candidates.last
      do {
        let reply = try await exchange(ProviderSender(provider: provider, monitor: monitor))
        let isFinal = !Self.allowsFailover(reply.response.status, call.endpoint)
        attempt.record(reply, isFinal: isFinal)
        if isLast || isFinal { break }
        monitor.recordFailover(from: provider.name, reason: "\(reply.response.status)")
      } catch let error as HTTPUpstreamError {
        attempt.record(error)
        let isSafeToRepeat = !error.mayHaveBeenProcessed || call.endpoint.isRepeatable
        if isLast || error.kind == .cancelled || !isSafeToRepeat { break }
        monitor.recordFailover(from: provider.name, reason: "\(error.kind)", error: error)
      } catch let error as APIError {
        attempt.record(error)
      } catch {
        attempt.close()
        throw error
      }
    }
    return attempt
  }

  private static func allowsFailover(_ status: Int, _ endpoint: Endpoint) -> Bool {
    switch status {
    // The provider did nothing: it rejected the gateway's key, or it is overloaded.
    case 401, 429, 503, 529: true
    case 500, 502, 504: endpoint.isRepeatable
    default: false
    }
  }
}

/// The outcome of one pass over the candidates.
private struct Attempt {
  /// The outcome at the last provider tried, which decides whether to retry.
  private var last: Result<HTTPUpstreamResponse, HTTPUpstreamError>?
  /// The response that is most useful to the client so far. All others are closed.
  private var best: ProviderReply?
  /// Why the request could not be written for the first provider that was skipped.
  private var refusal: APIError?

  /// - Parameter isFinal: Whether the response ends the failover, and so replaces all earlier ones.
  mutating func record(_ reply: ProviderReply, isFinal: Bool) {
    last = .success(reply.response)
    if let best, !isFinal, Self.rank(best) > Self.rank(reply) {
      reply.response.close()
    } else {
      close()
      best = reply
    }
  }

  mutating func record(_ error: HTTPUpstreamError) { last = .failure(error) }

  mutating func record(_ error: APIError) { refusal = refusal ?? error }

  /// The delay that the provider asks for, or `nil` if the outcome does not allow a retry.
  func minimumRetryDelay(_ endpoint: Endpoint) -> Duration? {
    switch last {
    case .success(let response)
    where endpoint.isRepeatable && [502, 503, 529].contains(response.status):
      response.retryAfter ?? .zero
    case .failure(let error) where !error.mayHaveBeenProcessed && error.kind == .notConnected:
      Duration.zero
    default: nil
    }
  }

  func result() throws -> ProviderReply {
    if case .failure(let error) = last, best == nil || error.kind == .cancelled {
      close()
      throw error
    }
    guard let best else { throw refusal ?? APIError.internal() }
    return best
  }

  func close() { best?.response.close() }

  /// How much an error status tells the client about what to do next.
  private static func rank(_ reply: ProviderReply) -> Int {
    switch reply.response.status {
    case 429: 2
    case 503, 529: 1
    default: 0
    }
  }
}
