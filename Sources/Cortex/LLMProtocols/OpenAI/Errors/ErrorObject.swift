package import JSON

/// The `error` object of OpenAI's API (https://platform.openai.com/docs/guides/error-codes).
package struct ErrorObject: Sendable, Hashable {
  /// A human-readable message. It must not contain prompts, completions or keys.
  package var message: String
  /// The kind, such as `invalid_request_error`.
  package var type: String
  /// The path of the invalid request field, such as `messages[2].role`.
  package var param: String?
  /// The stable name of the cause, such as `model_not_found`.
  package var code: String?

  package init(_ message: String, type: String, param: String? = nil, code: String? = nil) {
    self.message = message
    self.type = type
    self.param = param
    self.code = code
  }

  /// Whether the request caused the error, and not the provider or its key. This classifies errors
  /// within a stream, which have no status. Those of `/v1/responses` have only a code.
  package var isClientError: Bool {
    if let status = code.flatMap({ Int($0) }), (400..<600).contains(status) {
      return status < 500 && status != 401 && status != 429
    }
    return switch code {
    case "invalid_api_key", "insufficient_quota", "rate_limit_exceeded", "resource_unavailable":
      false
    case "context_length_exceeded", "content_filter", "unsupported_image_media_type",
      "empty_image_file", "failed_to_download_image":
      true
    case let code? where code.hasPrefix("invalid_") || code.hasPrefix("image_"): true
    default: type == "invalid_request_error"
    }
  }

  /// Whether the prompt does not fit into the model's context window.
  package var isContextOverflow: Bool {
    code == "context_length_exceeded" || type == "exceed_context_size_error"
  }

  /// `{"error":{…}}`, for a response body or event data. All four members are always present,
  /// because typed clients expect them.
  package var encoded: [UInt8] {
    var writer = JSONWriter(reserving: message.utf8.count + 96)
    writer.object { body in
      body.object("error") { error in
        error.field("message", message)
        error.field("type", type)
        error.optionalField("param", param)
        error.optionalField("code", code)
      }
    }
    return writer.bytes
  }
}

extension ErrorObject {
  /// Longer provider messages are truncated.
  private static let maximumMessageBytes = 8192

  /// Parses the error in a provider's body or event, or returns nil if there is none.
  ///
  /// It also accepts the formats of compatible servers: a string `error` (Ollama), an error object
  /// without the envelope (vLLM before 0.10), and FastAPI's `detail`.
  package init?(_ body: JSONNode) {
    if let error = body.member("error"), !error.isNull {
      if let text = error.string {
        self.init(Self.truncated(text), type: "api_error")
      } else if error.isObject {
        self.init(fields: error)
      } else {
        return nil
      }
    } else if body.member("object")?.string == "error" {
      self.init(fields: body)
    } else if let text = body.member("detail")?.string {
      self.init(Self.truncated(text), type: "api_error")
    } else {
      return nil
    }
  }

  private init(fields: JSONNode) {
    let message =
      fields.member("message")?.string ?? "the provider reported an error without a message"
    self.init(
      Self.truncated(message),
      type: fields.member("type")?.string ?? "api_error",
      param: fields.member("param")?.string,
      // Some servers send the HTTP status as a number.
      code: fields.member("code").flatMap { $0.string ?? $0.number })
  }

  private static func truncated(_ text: String) -> String {
    guard text.utf8.count > maximumMessageBytes else { return text }
    return String(decoding: text.utf8.prefix(maximumMessageBytes), as: UTF8.self) + "…"
  }
}
