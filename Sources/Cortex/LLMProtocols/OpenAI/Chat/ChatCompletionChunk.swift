package import JSON

/// One `chat.completion.chunk` of a stream, read in place.
///
/// Reference: https://platform.openai.com/docs/api-reference/chat-streaming
package struct ChatCompletionChunk: Sendable {
  /// One of the answers that are generated side by side.
  package struct Choice: Sendable {
    package let index: Int
    /// What is new; nil if the provider left it out, as in a last chunk.
    package let delta: JSONNode?
    /// Why the answer ended: `stop`, `length`, `tool_calls`, `content_filter`, `function_call`.
    package let finishReason: String?
    package let node: JSONNode
  }

  /// More choices in one chunk are not read.
  package static let maximumChoices = 128

  package let root: JSONNode
  package let choices: [Choice]
  /// Nil in all chunks but one, if at all.
  package let usage: TokenUsage?
  /// Whether the chunk has a `usage`, which is null in all but one.
  package let hasUsageMember: Bool

  /// - Parameter root: an object; a part of it that has not the expected shape is as if it were not
  ///   there, since it is passed on unread anyway.
  package init(_ root: JSONNode) {
    self.root = root
    let usage = root.member("usage")
    hasUsageMember = usage != nil
    self.usage = usage.flatMap(TokenUsage.init)
    let elements = root.member("choices")?.elements ?? []
    choices = elements.prefix(Self.maximumChoices).enumerated().map { position, node in
      Choice(
        index: node.member("index")?.integer ?? position,
        delta: node.member("delta").flatMap { $0.isObject ? $0 : nil },
        finishReason: node.member("finish_reason")?.string,
        node: node)
    }
  }

  /// The same in all chunks of a stream.
  package var id: String? { root.member("id")?.string }
  package var model: String? { root.member("model")?.string }
  /// Seconds since 1970.
  package var created: Int? { root.member("created")?.integer }
  /// The tier that the request was really served in.
  package var serviceTier: String? { root.member("service_tier")?.string }
  package var systemFingerprint: String? { root.member("system_fingerprint")?.string }
}

/// What the data of one event of a chat completions stream says.
package enum ChatStreamPayload: Sendable {
  case chunk(ChatCompletionChunk)
  /// The stream broke off at the provider.
  case error(ErrorObject)
  /// `[DONE]`: nothing follows.
  case done

  /// - Throws: if the data is neither `[DONE]` nor a JSON object.
  package init(
    parsing data: [UInt8], limits: JSONDocument.Limits = .init(bytes: 16 << 20)
  ) throws(JSONError) {
    if data.starts(with: "[DONE]".utf8) {
      self = .done
      return
    }
    let root = try JSONDocument(parsing: data, limits: limits).root
    guard root.isObject else { throw JSONError(.unexpectedByte(data.first ?? 0), at: root.offset) }
    if let error = ErrorObject(root) {
      self = .error(error)
    } else {
      self = .chunk(ChatCompletionChunk(root))
    }
  }
}
