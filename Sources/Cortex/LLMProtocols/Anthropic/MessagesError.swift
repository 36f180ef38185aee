import JSON

/// An error in the shape of Anthropic's API.
///
/// Reference: https://platform.claude.com/docs/en/api/errors
package struct MessagesError: Sendable, Hashable {
  /// Such as `rate_limit_error`; from a closed set.
  package let type: String
  package let message: String

  package init(_ error: APIError) {
    message = error.error.message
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

  /// An error in the middle of a stream, which has no status.
  package init(_ error: ErrorObject) {
    message = error.message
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
      } else if error.blamesRequest {
        "invalid_request_error"
      } else {
        "api_error"
      }
  }

  /// A body, or the data of an `error` event.
  ///
  /// - Parameter requestID: as in the answer's header; nil leaves it out.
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
