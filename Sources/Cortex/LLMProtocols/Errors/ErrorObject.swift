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
  /// The other members of a provider's error, such as llama-server's `n_ctx`.
  package var extensions = JSONObject()

  package init(_ message: String, type: String, param: String? = nil, code: String? = nil) {
    self.message = message
    self.type = type
    self.param = param
    self.code = code
  }

  /// Whether the request caused the error, and not the provider or its key. This classifies errors
  /// within a stream, which have no status. Those of `/v1/responses` have only a code.
  package var isClientError: Bool {
    if isContextOverflow { return true }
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
    case let code? where code.contains("_policy"): true
    default: type == "invalid_request_error" || type == "request_too_large"
    }
  }

  /// Whether the provider says that it does not have the requested model, or no longer.
  package var isMissingModel: Bool {
    let text = ErrorText("\(code ?? "") \(type) : \(message.prefix(1024))")
    return text.has(
      "model_not_found", "deploymentnotfound", "not_found_error model", "invalid model",
      "unknown model", "not a valid model", "model identifier is invalid")
      || text.has("model*", "deployment")
        && text.has("not found", "not exist", "decommissioned", "retired")
  }

  /// Whether the prompt does not fit into the model's context window.
  ///
  /// Most providers have no code for this, so the message decides.
  package var isContextOverflow: Bool {
    if code == Self.overflowCode || type == "exceed_context_size_error" { return true }
    let text = ErrorText("\(message) \(code ?? "")".replacing("_", with: " "))
    if text.has("rate limit*", "per min*", "per day", "tpm", "quota", "credit*") { return false }
    let isExceeded = text.has(
      "exceed*", "too long", "too large", "too many", "longer than", "greater than", "larger than",
      "overflow*", "however", "reduce", "not fit")
    let isAboutContext = text.has(
      "context length", "context window", "context size", "context limit", "context overflow",
      "model len*", "model token limit", "prompt token*", "input token*", "input length",
      "prompt length", "tokens in prompt")
    return isExceeded && isAboutContext
      || text.has(
        "prompt is too long", "prompt too long", "input is too long", "maximum prompt length",
        "maximum context length", "reduce the length of the messages", "range of input length",
        "inputs tokens max new tokens")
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
        for (name, value) in extensions.members { error.field(name, json: value) }
      }
    }
    return writer.bytes
  }
}

extension ErrorObject {
  /// OpenAI's code for a context overflow, which clients such as Codex recognize.
  private static let overflowCode = "context_length_exceeded"
  /// Longer provider messages are truncated.
  private static let maximumMessageBytes = 8192
  /// Further and larger extension members are left out.
  private static let maximumExtensions = 16
  private static let maximumExtensionBytes = 2048

  /// Parses the error in a provider's body or event, or returns nil if there is none.
  ///
  /// It also accepts the formats of compatible servers: a string `error` (Ollama), an error object
  /// without the envelope (vLLM before 0.10), FastAPI's `detail`, and a list of errors (Gemini).
  package init?(_ root: JSONNode) {
    let body = root.isArray ? root.elements.first ?? root : root
    // Some servers send an empty string instead of null.
    if let error = body.nonNullMember("error"), error.string != "" {
      if let text = error.string {
        // Some frameworks put the status text here, and the explanation beside it.
        self.init(providerMessage: body.member("message")?.string ?? text)
      } else if error.isObject {
        self.init(fields: error)
      } else {
        return nil
      }
    } else if body.member("object")?.isString("error") == true {
      self.init(fields: body)
    } else if let text = body.member("detail").flatMap(Self.text) {
      self.init(providerMessage: text)
    } else {
      return nil
    }
  }

  /// Parses the body of a response whose status is an error, which allows more formats: a `message`
  /// at the top level, and one short line of plain text.
  init?(status: Int, body: [UInt8]) {
    let limits = JSONDocument.Limits(bytes: 1 << 20, values: 1 << 14)
    guard let root = try? JSONDocument(parsing: body, limits: limits).root else {
      // The text of a server error is often a proxy's, with internal addresses.
      guard status < 500 || status == 501, body.count <= 512,
        let text = String(validating: body, as: UTF8.self), !text.contains("<"),
        case let lines = text.split(whereSeparator: \.isNewline), lines.count == 1
      else { return nil }
      self.init(providerMessage: String(lines[0]))
      return
    }
    if let error = ErrorObject(root) {
      self = error
    } else if root.member("message").flatMap(Self.text) != nil {
      self.init(fields: root)
    } else {
      return nil
    }
  }

  private init(fields: JSONNode) {
    self.init(
      providerMessage: fields.member("message").flatMap(Self.text)
        ?? "the provider reported an error without a message",
      type: fields.member("type")?.string,
      param: fields.member("param")?.string,
      // Some servers send the HTTP status as a number.
      code: fields.member("code").flatMap { $0.string ?? $0.number })
    let others = fields.members.filter {
      !["message", "type", "param", "code", "object"].contains($0.key)
        && $0.key.utf8.count + $0.value.rawBytes.count <= Self.maximumExtensionBytes
    }
    for (name, value) in others.prefix(Self.maximumExtensions) {
      extensions[name] = try? JSONValue(value)
    }
  }

  private init(
    providerMessage text: String, type: String? = nil, param: String? = nil, code: String? = nil
  ) {
    self.init(Self.truncated(text), type: type ?? "api_error", param: param, code: code)
    if isContextOverflow { self.code = Self.overflowCode }
  }

  /// Returns a message, which may be a list of Pydantic's validation errors. Their `input` is left
  /// out, because it quotes the prompt.
  private static func text(_ node: JSONNode) -> String? {
    if node.isObject { return (node.member("detail") ?? node.member("message")).flatMap(text) }
    let lines = node.elements.compactMap { entry -> String? in
      guard let message = entry.member("msg")?.string else { return nil }
      let path = entry.member("loc")?.elements.compactMap { $0.string ?? $0.number } ?? []
      return path.isEmpty ? message : "\(path.joined(separator: ".")): \(message)"
    }
    return lines.isEmpty ? node.string : lines.joined(separator: "; ")
  }

  private static func truncated(_ text: String) -> String {
    guard text.utf8.count > maximumMessageBytes else { return text }
    return String(decoding: text.utf8.prefix(maximumMessageBytes), as: UTF8.self) + "…"
  }
}
