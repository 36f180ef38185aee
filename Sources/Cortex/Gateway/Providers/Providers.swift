import HTTPClient
import LLMProtocols
import Logging
import NIOCore
import NIOHTTP1

/// All providers, in the order in which they are tried.
struct Providers: Sendable {
  let all: [Provider]
  let retries: Retries
  let metrics: GatewayMetrics
  let troubles: ProviderTroubles
  let logger: Logger

  /// An answer that has begun, and whose it is.
  struct Answer: Sendable {
    let provider: Provider
    let response: HTTPUpstreamResponse
  }

  /// Asks those that serve the model, one after the other, until one answers for good; and all once
  /// more after a pause, if the budget of retries allows it.
  ///
  /// Another attempt is made only while nothing was generated that anybody has seen: when a provider
  /// cannot be reached, ends the connection without an answer, or says that it has no time.
  ///
  /// - Parameter body: what a provider gets; they call the model by different names.
  func send(
    _ call: ProviderCall, headers: HTTPHeaders,
    body: (Provider) async throws(APIError) -> ByteBuffer?
  ) async throws -> Answer {
    let candidates = try candidates(call.model)
    retries.callBegan()
    var number = 1
    while true {
      let attempt = try await attempt(call, headers, candidates, body)
      guard call.mayBeRepeated, let pause = pause(after: attempt, number, call.endpoint) else {
        return try attempt.result()
      }
      attempt.close()
      try await Task.sleep(for: pause)
      number += 1
    }
  }

  private func attempt(
    _ call: ProviderCall, _ headers: HTTPHeaders, _ candidates: [Provider],
    _ body: (Provider) async throws(APIError) -> ByteBuffer?
  ) async throws(APIError) -> Attempt {
    var attempt = Attempt()
    for (index, provider) in candidates.enumerated() {
      let isLast = index == candidates.count - 1
      let content = try await body(provider)
      do throws(HTTPUpstreamError) {
        let response = try await provider.send(
          call, headers: headers, body: content.map { .bytes([$0]) } ?? .none)
        troubles.note(response, of: provider.name)
        let mayTryAnother = Self.mayTryAnother(response.status, call.endpoint)
        attempt.note(Answer(provider: provider, response: response), isFinal: !mayTryAnother)
        if isLast || !mayTryAnother { return attempt }
        note("\(response.status)", provider)
      } catch {
        troubles.note(error, of: provider.name)
        attempt.note(error)
        let isUndone = !error.mayHaveRun || call.endpoint.isRepeatable
        if isLast || error.kind == .cancelled || !isUndone { return attempt }
        note("\(error.kind)", provider, error)
      }
    }
    return attempt
  }

  /// How long to wait for another attempt of all; nil: there is none.
  private func pause(after attempt: Attempt, _ number: Int, _ endpoint: Endpoint) -> Duration? {
    var failed = FailedAttempt(number: number)
    switch attempt.last {
    case .answer(let response):
      guard endpoint.isRepeatable, [502, 503, 529].contains(response.status) else { return nil }
      failed.retryAfter = RetryAfter.duration(
        field: response.header("retry-after"), milliseconds: response.header("retry-after-ms"))
    case .error(let error):
      guard !error.mayHaveRun, error.kind == .notConnected else { return nil }
    case nil: return nil
    }
    guard case .retry(let pause) = retries.decide(failed) else { return nil }
    metrics.countRepetition()
    return pause
  }

  /// Asks the first one that serves the model; a body that streams is sent once only.
  func send(
    _ call: ProviderCall, headers: HTTPHeaders, length: Int?, from source: any HTTPUpstreamSource
  ) async throws -> Answer {
    let provider = try candidates(call.model)[0]
    do throws(HTTPUpstreamError) {
      let response = try await provider.send(
        call, headers: headers, body: .stream(length: length), from: source)
      troubles.note(response, of: provider.name)
      return Answer(provider: provider, response: response)
    } catch {
      troubles.note(error, of: provider.name)
      throw error
    }
  }

  /// Ends all requests, those that come later too.
  func abort() {
    for provider in all { provider.abort() }
  }

  /// Never empty.
  func candidates(_ model: String?) throws(APIError) -> [Provider] {
    let candidates = all.filter { $0.configuration.serves(model) }
    guard !candidates.isEmpty else { throw .modelNotFound(model ?? "") }
    return candidates
  }

  private static func mayTryAnother(_ status: Int, _ endpoint: Endpoint) -> Bool {
    switch status {
    // There was no room, or the server's key is of no use there: nothing was done.
    case 401, 429, 503, 529: true
    case 500, 502, 504: endpoint.isRepeatable
    default: false
    }
  }

  private func note(_ reason: String, _ provider: Provider, _ error: (any Error)? = nil) {
    metrics.countFailover(provider.name)
    var metadata: Logger.Metadata = ["provider": "\(provider.name)", "reason": "\(reason)"]
    if let error { metadata["error"] = "\(error)" }
    logger.debug("the next provider is tried", metadata: metadata)
  }
}
