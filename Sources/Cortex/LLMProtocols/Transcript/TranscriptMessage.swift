import JSON

/// A message of any of the model APIs, reduced to what a trace records.
///
/// Unlike a ``Codec``, it refuses nothing, because a request that cannot be translated may still be served. It takes
/// only the fields that it knows, so attachments, their URLs and the credentials of tools stay out.
struct TranscriptMessage: Sendable {
  struct Part: Sendable {
    enum Kind: Sendable, Equatable {
      case text
      case reasoning
      case toolCall(id: String?, name: String)
      case toolResult(id: String?)
      /// An attachment, or anything unknown.
      case omitted(type: String)
    }

    var kind: Kind
    /// The text, a tool's result, or the arguments of its call.
    var text = RawText()
  }

  var role: String
  var parts: [Part] = []
  /// Only a model's answer has one.
  var finishReason: String?
}

extension TranscriptMessage {
  /// Reads a message of Chat Completions or Messages, an item of Responses, or a plain prompt.
  init(_ node: JSONNode) {
    guard let role = node.lastMember("role")?.shortText else {
      let part = Part(node)
      switch part.kind {
      case .toolResult: self.init(role: "tool", parts: [part])
      case .toolCall, .reasoning: self.init(role: "assistant", parts: [part])
      case .text, .omitted: self.init(role: "user", parts: [part])
      }
      return
    }
    if role == "tool" || role == "function" {
      let kind = Part.Kind.toolResult(id: node.lastMember("tool_call_id")?.shortText)
      self.init(role: "tool", parts: [Part(kind, joining: node.lastMember("content"))])
    } else {
      self.init(role: role, parts: Part.prose(of: node) + Part.chatCalls(of: node).map { Part($0) })
    }
  }
}

extension TranscriptMessage.Part {
  /// Reads a string, a content block, an item of Responses, or a tool call of Chat Completions.
  init(_ node: JSONNode) {
    func text(_ names: String...) -> RawText {
      RawText(stringOrObject: names.compactMap { node.lastMember($0) }.first)
    }
    if node.isString {
      self.init(kind: .text, text: RawText(node))
      return
    }
    let id = (node.lastMember("call_id") ?? node.lastMember("id"))?.shortText
    if let call = node.lastMember("function") ?? node.lastMember("custom") {
      self.init(
        kind: .toolCall(id: id, name: call.lastMember("name")?.shortText ?? ""),
        text: RawText(stringOrObject: call.lastMember("arguments") ?? call.lastMember("input")))
      return
    }
    let type = node.lastMember("type")?.shortText ?? "unknown"
    switch type {
    case "text", "input_text", "output_text", "summary_text", "reasoning_text", "refusal":
      self.init(kind: .text, text: text("text", "refusal"))
    case "thinking": self.init(kind: .reasoning, text: text("thinking"))
    case "reasoning":
      let content = node.lastMember("content").flatMap { $0.elementCount > 0 ? $0 : nil }
      self.init(.reasoning, joining: content ?? node.lastMember("summary"))
    case "tool_use", "server_tool_use", "mcp_tool_use", "function_call", "custom_tool_call":
      self.init(
        kind: .toolCall(id: id, name: node.lastMember("name")?.shortText ?? ""),
        text: text("arguments", "input"))
    case "tool_result", "mcp_tool_result":
      self.init(
        .toolResult(id: node.lastMember("tool_use_id")?.shortText),
        joining: node.lastMember("content"))
    case "function_call_output", "custom_tool_call_output":
      self.init(.toolResult(id: id), joining: node.lastMember("output"))
    default: self.init(kind: .omitted(type: type))
    }
  }

  /// Makes one part of a string, or of the text in a list of blocks.
  init(_ kind: Kind, joining content: JSONNode?) {
    self.init(kind: kind, text: content.map { RawText($0) } ?? RawText())
    for block in content?.elements ?? [] {
      if !text.isEmpty { text.append(RawText("\n")) }
      if let string = block.isString ? block : block.lastMember("text") {
        text.append(string)
      } else {
        text.append(RawText("[\(block.lastMember("type")?.shortText ?? "unknown") omitted]"))
      }
    }
  }

  /// Reads a string or a list of blocks.
  static func parts(of content: JSONNode?) -> [Self] {
    guard let content else { return [] }
    if content.isArray { return content.elements.map { Self($0) } }
    return content.rawContents.isEmpty ? [] : [Self(content)]
  }

  /// Returns the parts of a message or a streamed delta, except for the tool calls of Chat Completions.
  static func prose(of message: JSONNode) -> [Self] {
    let field = message.lastMember("reasoning_content") ?? message.lastMember("reasoning")
    let reasoning = field.map { RawText($0) } ?? RawText()
    return (reasoning.isEmpty ? [] : [Self(kind: .reasoning, text: reasoning)])
      + parts(of: message.lastMember("content")) + parts(of: message.lastMember("refusal"))
  }

  static func chatCalls(of message: JSONNode) -> [JSONNode] {
    message.lastMember("tool_calls")?.elements ?? []
  }
}

extension JSONNode {
  /// Returns a member that is not null. Of a repeated one, providers read the last.
  func lastMember(_ name: String) -> JSONNode? {
    let value = member(name) ?? members.last { $0.key == name }?.value
    return value?.isNull == true ? nil : value
  }

  /// The start of a name or an ID; nil if it is empty.
  var shortText: String? {
    string.flatMap { $0.isEmpty ? nil : String(decoding: $0.utf8.prefix(128), as: UTF8.self) }
  }
}
