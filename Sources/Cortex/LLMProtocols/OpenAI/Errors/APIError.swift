package import JSON

/// An error of the API together with the HTTP status that the SDKs choose their exception by.
package struct APIError: Error, Sendable, Hashable, CustomStringConvertible {
  package var status: Int
  package var error: ErrorObject
  /// When it is worth another attempt; nil: nobody has said so.
  package var retryAfter: Duration?
  /// Whether SDKs may send the request again on their own, as they do for some statuses: not if it has
  /// done something already.
  package var mayBeRepeated = true

  package init(status: Int, _ error: ErrorObject) {
    self.status = status
    self.error = error
  }

  package var description: String { "\(status) \(error.type): \(error.message)" }
}

extension APIError {
  private static let invalid = "invalid_request_error"

  /// A request that cannot be understood or must not be sent on.
  package static func invalidRequest(
    _ message: String, param: String? = nil, code: String? = nil
  ) -> Self {
    Self(status: 400, ErrorObject(message, type: invalid, param: param, code: code))
  }

  /// A body that is not JSON, or is more of it than allowed; the message says where.
  package static func invalidJSON(_ error: JSONError) -> Self {
    switch error.kind {
    case .tooLong(let limit): bodyTooLarge(limit: limit)
    case .duplicateKey(let key):
      invalidRequest(
        "The field \"\(key)\" is given twice (at byte \(error.offset)).", param: key)
    default: invalidRequest("The body is not valid JSON: \(error).", code: "invalid_json")
    }
  }

  package static func bodyTooLarge(limit: Int) -> Self {
    Self(
      status: 413,
      ErrorObject(
        "The body is longer than \(limit) bytes.", type: invalid, code: "request_too_large"))
  }

  package static func unauthenticated(_ message: String) -> Self {
    Self(status: 401, ErrorObject(message, type: invalid, code: "invalid_api_key"))
  }

  package static func forbidden(_ message: String, param: String? = nil) -> Self {
    Self(
      status: 403,
      ErrorObject(message, type: invalid, param: param, code: "permission_denied"))
  }

  package static func modelNotFound(_ model: String) -> Self {
    Self(
      status: 404,
      ErrorObject(
        "The model \"\(model)\" does not exist here or is not allowed for you.",
        type: invalid, param: "model", code: "model_not_found"))
  }

  package static func unknownPath(method: String, path: String) -> Self {
    Self(
      status: 404,
      ErrorObject("Unknown request: \(method) \(path).", type: invalid, code: "unknown_url"))
  }

  /// The client took too long to send its request.
  package static func requestTimeout() -> Self {
    Self(
      status: 408,
      ErrorObject("The request did not arrive in time.", type: invalid, code: "request_timeout"))
  }

  /// The events of a stream that can no longer be had.
  package static func gone(_ message: String) -> Self {
    Self(status: 410, ErrorObject(message, type: invalid, code: "stream_expired"))
  }

  /// The token budget is used up; the answer also carries `Retry-After`.
  package static func rateLimited(_ message: String) -> Self {
    Self(status: 429, ErrorObject(message, type: "tokens", code: "rate_limit_exceeded"))
  }

  package static func `internal`() -> Self {
    Self(
      status: 500,
      ErrorObject(
        "The gateway failed to answer. Try again, and report the x-request-id if it goes on.",
        type: "server_error", code: "internal_error"))
  }

  /// The provider could not be reached, or what it said made no sense.
  package static func badGateway(_ message: String) -> Self {
    Self(status: 502, ErrorObject(message, type: "server_error", code: "upstream_error"))
  }

  package static func unavailable(_ message: String) -> Self {
    Self(status: 503, ErrorObject(message, type: "server_error", code: "upstream_unavailable"))
  }

  /// The process ends: another one, or a later attempt, may do better.
  package static let stopping = Self(
    status: 503,
    ErrorObject("The gateway is stopping.", type: "server_error", code: "gateway_stopping"))

  package static func gatewayTimeout(_ message: String) -> Self {
    Self(status: 504, ErrorObject(message, type: "server_error", code: "upstream_timeout"))
  }

  /// The error that a provider answered with: its own words if its body has them.
  ///
  /// A body that is not an error in JSON (an HTML page of a load balancer, say) is not passed on.
  package static func upstream(status: Int, body: [UInt8]) -> Self {
    let document = try? JSONDocument(parsing: body, limits: .init(bytes: 1 << 20, values: 1 << 14))
    if let error = document.flatMap({ ErrorObject($0.root) }) {
      return Self(status: status, error)
    }
    return Self(
      status: status,
      ErrorObject(
        "The provider answered with status \(status) and no explanation.",
        type: status < 500 ? invalid : "server_error", code: "upstream_error"))
  }
}
