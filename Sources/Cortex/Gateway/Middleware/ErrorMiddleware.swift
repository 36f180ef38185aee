import HTTPClient
import HTTPServer
import LLMProtocols
import Logging
import NIOHTTP1
import Providers
import Streaming

/// Turns a thrown error into an error response.
struct ErrorMiddleware: Sendable {
  /// Returns the response for an error of the middleware or a handler.
  ///
  /// - Throws: `HTTPServerError.closed` if the client has disconnected.
  func response(to error: any Error, _ context: RequestContext) throws -> Response {
    response(for: try failure(for: error, context), context)
  }

  /// Returns the response that replaces one which failed while it was being sent.
  ///
  /// - Throws: If the client has disconnected, or already has a part of it. That closes the
  ///   connection, so the client cannot mistake a truncated response for a complete one.
  func replacement(afterFailingWith error: any Error, _ context: RequestContext) throws -> Response
  {
    let failure = try failure(for: error, context)
    guard context.exchange.discardUnsentResponse() else {
      context.log.failure = "truncated: \(failure.error.message)"
      throw error
    }
    return response(for: failure, context)
  }

  private func response(for failure: APIError, _ context: RequestContext) -> Response {
    context.log.failure = failure.logLabel
    var failure = failure
    // Codex repeats a request five times after a 402, and ignores `x-should-retry`.
    if failure.status == 402, context.exchange.isFromCodex { failure.status = 400 }
    return .error(failure, headers: headers(for: failure, context))
  }

  /// - Throws: `HTTPServerError.closed` if the client has disconnected.
  private func failure(for error: any Error, _ context: RequestContext) throws -> APIError {
    switch error {
    case let error as APIError: return error
    case let error as HTTPUpstreamError where error.kind != .cancelled:
      guard error.kind == .sourceFailed, let cause = error.cause else { return APIError(error) }
      return try failure(for: cause, context)
    case is HTTPUpstreamError, is CancellationError, HTTPServerError.closed:
      context.log.clientDisconnected = !context.log.isRevoked
      throw HTTPServerError.closed
    case HTTPServerError.incompleteBody, HTTPServerError.malformed:
      return .invalidRequest("The request body is incomplete.", code: "incomplete_body")
    case HTTPServerError.timedOut: return .requestTimeout()
    case HTTPServerError.lengthMismatch: return .internal()
    default:
      context.logger.error("A request failed", error: error, metadata: ["request": "\(context.id)"])
      return .internal()
    }
  }

  private func headers(for error: APIError, _ context: RequestContext) -> HeaderList {
    var headers: HeaderList = []
    if error.status == 401 { headers.append(("www-authenticate", "Bearer")) }
    if error.status == 405 {
      headers.append(("allow", context.allowedMethods.map(\.rawValue).joined(separator: ", ")))
    }
    if let delay = error.retryAfter ?? (error.status == 503 ? .seconds(1) : nil),
      !context.responseHeaders.contains(where: { $0.name == "Retry-After" })
    {
      headers.append(("retry-after", String(Int((delay / .seconds(1)).rounded(.up)))))
    }
    // The OpenAI and Anthropic SDKs obey this header.
    if !error.allowsClientRetry { headers.append(("x-should-retry", "false")) }
    return headers
  }
}
