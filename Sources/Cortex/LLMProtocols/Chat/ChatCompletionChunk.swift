package import JSON

/// A `chat.completion.chunk`, parsed in place
/// (https://platform.openai.com/docs/api-reference/chat-streaming).
package struct ChatCompletionChunk: Sendable {
  /// The part of a chunk for one of the `n` choices.
  package struct Choice: Sendable {
    package let index: Int
    /// Nil if the provider omitted it, as some do in the last chunk.
    package let delta: JSONNode?
    /// `stop`, `length`, `tool_calls`, `content_filter` or `function_call`.
    package let finishReason: String?
    package let node: JSONNode

    /// Whether the delta names a role, as the first of each choice does.
    var hasRole: Bool { delta?.member("role").map { $0.isString && !$0.isString("") } ?? false }

    /// Calls `body` with each member of the delta that holds generated text.
    func forEachText(_ body: (JSONNode) -> Void) {
      guard let delta else { return }
      for name in ["content", "refusal", "reasoning_content", "reasoning"] {
        delta.member(name).map(body)
      }
      for call in delta.member("tool_calls")?.elements ?? [] {
        guard let function = call.member("function") else { continue }
        function.member("name").map(body)
        function.member("arguments").map(body)
      }
    }

    /// The failure that the finish reason reports, such as `error` or vLLM's `abort`.
    package var error: ErrorObject? {
      guard let finishReason, StopReason(chat: finishReason) == nil else { return nil }
      return ErrorObject(node) ?? .unexpectedStop(finishReason)
    }
  }

  /// Further choices in a chunk are ignored.
  package static let maximumChoices = 128

  package let root: JSONNode
  package let choices: [Choice]
  /// Usually present in at most one chunk of a stream.
  package var usage: TokenUsage?
  /// Whether the chunk has a `usage` member, even a null one.
  package let hasUsageMember: Bool

  /// Members with an unexpected type count as missing, because chunks are forwarded unchanged.
  package init(_ root: JSONNode) {
    self.root = root
    hasUsageMember = root.member("usage") != nil
    usage = hasUsageMember ? TokenUsage.find(in: root) : nil
    let elements = root.member("choices")?.elements ?? []
    choices = elements.prefix(Self.maximumChoices).enumerated().map { position, node in
      Choice(
        index: node.member("index")?.integer ?? position,
        delta: node.member("delta").flatMap { $0.isObject ? $0 : nil },
        // Some servers send an empty string instead of null.
        finishReason: node.member("finish_reason")?.string.flatMap { $0.isEmpty ? nil : $0 },
        node: node)
    }
    if usage?.output == 0, choices.contains(where: { $0.finishReason == nil }) {
      usage?.isPreliminary = true
    }
  }

  /// The same in all chunks of a stream.
  package var id: String? { root.member("id")?.string }
  package var model: String? { root.member("model")?.string }
  /// Seconds since 1970.
  package var created: Int? { root.member("created")?.integer }
  /// The tier that actually served the request.
  package var serviceTier: String? { root.member("service_tier")?.string }
  package var systemFingerprint: String? { root.member("system_fingerprint")?.string }
}

/// The data of one event in a chat completions stream.
package enum ChatStreamPayload: Sendable {
  case chunk(ChatCompletionChunk)
  /// The provider reported an error in the stream.
  case error(ErrorObject)
  /// `[DONE]`, the end of the stream.
  case done

  /// Throws if the data is not `[DONE]`, an error or a JSON object.
  package init(parsing data: [UInt8]) throws(JSONError) {
    if data.starts(with: "[DONE]".utf8) {
      self = .done
      return
    }
    let root = try JSONDocument(parsing: data, limits: .init(bytes: 16 << 20)).root
    if let error = ErrorObject(root) {
      self = .error(error)
      return
    }
    guard root.isObject else { throw JSONError(.unexpectedByte(data.first ?? 0), at: root.offset) }
    self = .chunk(ChatCompletionChunk(root))
  }
}
