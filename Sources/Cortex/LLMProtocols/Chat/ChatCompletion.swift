package import JSON

/// A non-streaming response of `/v1/chat/completions`, parsed in place.
package struct ChatCompletion: Sendable {
  /// One of the `n` alternative responses.
  package struct Choice: Sendable {
    package let index: Int
    package let message: JSONNode?
    package let finishReason: String?
    package let node: JSONNode
  }

  package let root: JSONNode
  package let choices: [Choice]
  package let usage: TokenUsage?

  package init(_ root: JSONNode) {
    self.root = root
    usage = root.member("usage").flatMap(TokenUsage.init)
    let elements = root.member("choices")?.elements ?? []
    choices = elements.prefix(ChatCompletionChunk.maximumChoices).enumerated().map {
      position, node in
      Choice(
        index: node.member("index")?.integer ?? position,
        message: node.member("message").flatMap { $0.isObject ? $0 : nil },
        finishReason: node.member("finish_reason")?.string,
        node: node)
    }
  }

  /// Throws if the input is not a JSON object.
  package init(
    parsing bytes: [UInt8], limits: JSONDocument.Limits = .init(bytes: 64 << 20)
  ) throws(JSONError) {
    let root = try JSONDocument(parsing: bytes, limits: limits).root
    guard root.isObject else { throw JSONError(.unexpectedByte(bytes.first ?? 0), at: root.offset) }
    self.init(root)
  }

  package var id: String? { root.member("id")?.string }
  package var model: String? { root.member("model")?.string }
  package var serviceTier: String? { root.member("service_tier")?.string }
}
