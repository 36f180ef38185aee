import JSON

/// An output item in a provider's response or event.
struct ResponsesProviderItem {
  enum Kind: String, Sendable {
    case message
    case reasoning
    case call = "function_call"
  }

  let kind: Kind
  private let node: JSONNode

  /// Returns nil for other items, such as the calls of tools that the provider runs.
  init?(_ node: JSONNode) {
    guard let kind = node.member("type")?.string.flatMap(Kind.init) else { return nil }
    self.kind = kind
    self.node = node
  }

  var callID: String { node.member("call_id")?.string ?? "" }

  var name: String { node.member("name")?.string ?? "" }

  /// The IDs by which events may refer to the item. llama-server uses the call ID.
  var ids: [String] { [callID, node.member("id")?.string ?? ""].filter { !$0.isEmpty } }

  var signature: ReasoningSignature? {
    guard let value = node.member("encrypted_content")?.string, !value.isEmpty else { return nil }
    return ReasoningSignature(.encrypted, value)
  }

  /// The item's content, without empty text.
  var parts: [ModelResponse.Part] {
    switch kind {
    case .call:
      let call = PartKind.toolCall(id: ToolCallID(callID), name: name)
      return [.init(kind: call, text: RawText(stringOrObject: node.member("arguments")))]
    case .reasoning:
      var text = joinedText(of: "content")
      if text.isEmpty { text = joinedText(of: "summary") }
      if text.isEmpty, signature == nil { return [] }
      return [.init(kind: .reasoning, text: text, signature: signature)]
    case .message:
      guard let content = node.member("content") else { return [] }
      let parts = (content.isArray ? content.elements : [content]).map { part in
        if let refusal = part.nonNullMember("refusal") {
          return ModelResponse.Part(kind: .refusal, text: RawText(stringOrObject: refusal))
        }
        return .init(
          kind: .text, text: RawText(stringOrObject: part.isString ? part : part.member("text")))
      }
      return parts.filter { !$0.text.isEmpty }
    }
  }

  private func joinedText(of list: String) -> RawText {
    var joined = RawText()
    for part in node.member(list)?.elements ?? [] {
      let text = RawText(stringOrObject: part.member("text"))
      if !joined.isEmpty, !text.isEmpty { joined.append(RawText("\n\n")) }
      joined.append(text)
    }
    return joined
  }
}
