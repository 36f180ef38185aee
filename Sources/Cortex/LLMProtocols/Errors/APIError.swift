package import JSON

/// An error response of the gateway's OpenAI-compatible API. Client SDKs choose the exception type
/// from its HTTP status.
package struct APIError: Error, Sendable, Hashable, CustomStringConvertible {
  private struct Fields: Hashable {
    var status: Int
    var error: ErrorObject
    var retryAfter: Duration?
    var allowsClientRetry = true
    var isUntranslatable = false
  }

  /// Keeps the fields on the heap. An async function reserves space for every copy of an error that
  /// it might make, and each open stream holds several such functions.
  private indirect enum Storage: Hashable {
    case boxed(Fields)

    var fields: Fields {
      get {
        switch self {
        case .boxed(let fields): fields
        }
      }
      set { self = .boxed(newValue) }
    }
  }

  private var storage: Storage

  package init(status: Int, _ error: ErrorObject) {
    storage = .boxed(Fields(status: status, error: error))
  }

  package var status: Int {
    get { storage.fields.status }
    set { storage.fields.status = newValue }
  }

  /// Whether the request is valid, but the provider's API has no equivalent for one of its fields.
  package var isUntranslatable: Bool {
    get { storage.fields.isUntranslatable }
    set { storage.fields.isUntranslatable = newValue }
  }

  /// Identifies the error in a log line.
  package var logLabel: String { error.code ?? error.type }

  package var error: ErrorObject {
    get { storage.fields.error }
    set { storage.fields.error = newValue }
  }

  /// The delay before a retry, if one is known.
  package var retryAfter: Duration? {
    get { storage.fields.retryAfter }
    set { storage.fields.retryAfter = newValue }
  }

  /// Whether SDKs may retry automatically. False if the request has already had side effects.
  package var allowsClientRetry: Bool {
    get { storage.fields.allowsClientRetry }
    set { storage.fields.allowsClientRetry = newValue }
  }

  package var description: String { "\(status) \(error.type): \(error.message)" }
}

extension APIError {
  private static let invalid = "invalid_request_error"

  /// The request is malformed or not allowed.
  package static func invalidRequest(
    _ message: String, param: String? = nil, code: String? = nil
  ) -> Self {
    Self(status: 400, ErrorObject(message, type: invalid, param: param, code: code))
  }

  /// The body is invalid JSON or exceeds a limit.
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
        "The model \"\(model)\" does not exist, or you do not have access to it.",
        type: invalid, param: "model", code: "model_not_found"))
  }

  package static func unknownPath(method: String, path: String) -> Self {
    let advice = path == "/metrics" ? " Metrics are served at --monitor-address." : ""
    return Self(
      status: 404,
      ErrorObject(
        "Unknown request: \(method) \(path).\(advice)", type: invalid, code: "unknown_url"))
  }

  /// The client took too long to send its request.
  package static func requestTimeout() -> Self {
    Self(
      status: 408,
      ErrorObject("The request did not arrive in time.", type: invalid, code: "request_timeout"))
  }

  /// The token budget is exhausted. The response also carries `Retry-After`.
  package static func rateLimited(_ message: String) -> Self {
    Self(status: 429, ErrorObject(message, type: "tokens", code: "rate_limit_exceeded"))
  }

  package static func `internal`() -> Self {
    Self(
      status: 500,
      ErrorObject(
        "Internal gateway error. Try again, and report the x-request-id if it persists.",
        type: "server_error", code: "internal_error"))
  }

  /// The provider is unreachable or sent an invalid response.
  package static func badGateway(_ message: String) -> Self {
    Self(status: 502, ErrorObject(message, type: "server_error", code: "upstream_error"))
  }

  package static func unavailable(_ message: String) -> Self {
    Self(status: 503, ErrorObject(message, type: "server_error", code: "upstream_unavailable"))
  }

  /// The process is shutting down. A retry may reach another replica.
  package static let stopping = Self(
    status: 503,
    ErrorObject("The gateway is stopping.", type: "server_error", code: "gateway_stopping"))

  package static func gatewayTimeout(_ message: String) -> Self {
    Self(status: 504, ErrorObject(message, type: "server_error", code: "upstream_timeout"))
  }

  /// Converts a provider's error response. A body in no known format, such as a load balancer's
  /// HTML page, is replaced by a generic message.
  package static func upstream(status: Int, body: [UInt8]) -> Self {
    if var error = ErrorObject(status: status, body: body) {
      // This is all that Ollama says about token IDs in an embeddings request.
      if error.message == "invalid input type" {
        error.message +=
          ": this provider embeds only text, not token IDs. With LangChain's OpenAIEmbeddings, "
          + "set check_embedding_ctx_length=False."
      }
      // SDKs retry a 500, which cannot help with an overflow or with unsupported input.
      let isClientError =
        status == 500
        && (error.isContextOverflow || ErrorText(error.message).has("image input", "audio input"))
      return Self(status: isClientError ? 400 : status, error)
    }
    return Self(
      status: status,
      ErrorObject(
        "The provider responded with status \(status) and no explanation.",
        type: status < 500 ? invalid : "server_error", code: "upstream_error"))
  }
}
