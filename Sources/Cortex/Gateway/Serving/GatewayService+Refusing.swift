import HTTPClient
import HTTPServer
import LLMProtocols
import Logging
import NIOCore

extension GatewayService {
  /// Says what went wrong, as long as nothing of an answer was sent.
  ///
  /// - Throws: if something was: the connection ends, so that nobody takes a part for the whole.
  func refuse(_ error: any Error, _ visit: inout Visit) async throws {
    visit.releaseBody()
    guard let refusal = refusal(error, &visit) else {
      visit.isLeft = true
      throw HTTPFault.closed
    }
    visit.failure = refusal.error.code ?? refusal.error.type
    guard visit.exchange.takeBack() else {
      visit.failure = "broken off: \(refusal.error.message)"
      throw error
    }
    var head = newHead(refusal.status, &visit)
    head.add("content-type", "application/json")
    if refusal.status == 401 { head.add("www-authenticate", "Bearer") }
    if refusal.status == 405 {
      head.add("allow", visit.endpoint == .other ? "GET, HEAD, POST, PUT, PATCH, DELETE" : "POST")
    }
    if let pause = refusal.retryAfter {
      head.add("retry-after", Int((pause / .seconds(1)).rounded(.up)))
    } else if refusal.status == 503 {
      head.add("retry-after", 1)
    }
    // As OpenAI's SDKs and Anthropic's want to be told.
    if !refusal.mayBeRepeated { head.add("x-should-retry", "false") }
    try await visit.exchange.answer(head, content(of: refusal, visit))
  }

  /// In the shape of the API that the client speaks.
  func content(of error: APIError, _ visit: borrowing Visit) -> ByteBuffer {
    ByteBuffer(
      bytes: visit.speaksAnthropic
        ? MessagesError(error).encoded(requestID: visit.id) : error.error.encoded)
  }

  /// Nil: the client has left, and nobody is there to be told.
  private func refusal(_ error: any Error, _ visit: inout Visit) -> APIError? {
    switch error {
    case let error as APIError: return error
    case is CancellationError: return nil
    case let fault as HTTPFault:
      switch fault {
      case .closed: return nil
      case .brokenOff, .malformed:
        return .invalidRequest("The body is not whole.", code: "incomplete_body")
      case .timedOut: return .requestTimeout()
      case .wrongLength: return .internal()
      }
    case let error as HTTPUpstreamError:
      if case .sourceFailed = error.kind, let cause = error.cause {
        return refusal(cause, &visit)
      }
      if error.kind == .cancelled { return nil }
      return APIError(error)
    default:
      logger.error("a request failed", error: error, metadata: ["request": "\(visit.id)"])
      return .internal()
    }
  }

  /// A line for each request at debug level: never what was asked or answered.
  func note(_ visit: borrowing Visit) {
    guard logger.logLevel <= .debug else { return }
    var metadata: Logger.Metadata = [
      "request": "\(visit.id)", "endpoint": "\(visit.endpoint.rawValue)",
      "status": "\(visit.status ?? 0)", "seconds": "\((.now - visit.start) / .seconds(1))",
    ]
    if visit.endpoint != .other { metadata["user"] = "\(visit.caller.name)" }
    if let model = visit.model { metadata["model"] = "\(model.prefix(128))" }
    if let provider = visit.provider { metadata["provider"] = "\(provider)" }
    if let name = visit.providerRequest { metadata["provider_request"] = "\(name)" }
    if let failure = visit.failure { metadata["failure"] = "\(failure)" }
    if visit.isLeft { metadata["left"] = "true" }
    logger.debug("request", metadata: metadata)
  }
}

extension APIError {
  /// What a failure to reach a provider is to a client. Names of servers are for the log.
  init(_ error: HTTPUpstreamError) {
    self =
      switch error.kind {
      case .notConnected, .configuration: .badGateway("The provider cannot be reached.")
      case .closed, .gaveWay: .badGateway("The provider ended the connection without an answer.")
      case .malformed: .badGateway("The provider's answer cannot be read.")
      case .timedOut: .gatewayTimeout("The provider did not answer in time.")
      case .busy: .unavailable("Too many requests wait for the provider.")
      case .shutDown: .stopping
      case .sourceFailed, .cancelled: .internal()
      }
  }
}
