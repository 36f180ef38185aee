import JSON

/// An error in the format of Anthropic's API (https://platform.claude.com/docs/en/api/errors).
package struct MessagesError: Sendable, Hashable {
  /// One of Anthropic's error types, such as `rate_limit_error`.
  package let type: String
  package let message: String

  package init(_ error: APIError) {
    message = Self.message(of: error.error)
    type =
      switch error.status {
      case 401: "authentication_error"
      case 402: "billing_error"
      case 403: "permission_error"
      case 404, 410: "not_found_error"
      case 408, 504: "timeout_error"
      case 409: "conflict_error"
      case 413: "request_too_large"
      case 429: "rate_limit_error"
      case 503, 529: "overloaded_error"
      case 400..<500: "invalid_request_error"
      default: "api_error"
      }
  }

  /// Converts an error from within a stream, which has no HTTP status.
  package init(_ error: ErrorObject) {
    message = Self.message(of: error)
    let labels = [error.code ?? "", error.type]
    type =
      if labels.contains(where: { $0.hasPrefix("rate_limit") || $0 == "tokens" || $0 == "429" }) {
        "rate_limit_error"
      } else if labels.contains(where: {
        $0.contains("overloaded") || $0.contains("unavailable") || $0 == "503"
      }) {
        "overloaded_error"
      } else if labels.contains(where: { $0.contains("timeout") || $0 == "504" }) {
        "timeout_error"
      } else if labels.contains(where: { $0 == "insufficient_quota" }) {
        "billing_error"
      } else if error.isClientError {
        "invalid_request_error"
      } else {
        "api_error"
      }
  }

  /// Words a context overflow as Anthropic does. Claude Code compacts its history only then.
  private static func message(of error: ErrorObject) -> String {
    let phrase = "prompt is too long"
    guard error.isContextOverflow, !error.message.contains(phrase) else { return error.message }
    guard let tokens = error.extensions["n_prompt_tokens"]?.integer,
      let window = error.extensions["n_ctx"]?.integer
    else { return "\(phrase): \(error.message)" }
    return "\(phrase): \(tokens) tokens > \(window) maximum (\(error.message))"
  }

  /// Encodes a response body or the data of an `error` event. `requestID` matches the response
  /// header.
  package func encoded(requestID: String? = nil) -> [UInt8] {
    var writer = JSONWriter(reserving: message.utf8.count + 96)
    writer.object { body in
      body.field("type", "error")
      body.object("error") { error in
        error.field("type", type)
        error.field("message", message)
      }
      if let requestID { body.field("request_id", requestID) }
    }
    return writer.bytes
  }
}
