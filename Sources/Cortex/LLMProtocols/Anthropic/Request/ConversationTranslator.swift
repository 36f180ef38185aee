import JSON

/// Translates the conversation in an Anthropic Messages request to the `messages` of an OpenAI chat
/// completions request.
///
/// One Anthropic message can become several. Tool results become separate messages and come first,
/// because OpenAI requires them directly after their calls.
struct ConversationTranslator {
  private(set) var writer: JSONWriter
  private let content: ContentTranslator
  private let limits: RequestLimits

  init(writer: JSONWriter, limits: RequestLimits) {
    self.writer = writer
    self.limits = limits
    content = ContentTranslator(limits: limits)
  }

  mutating func translate(_ body: RequestField) throws(APIError) {
    writer.beginArray()
    if let system = try body.field("system") { try writeSystem(system) }
    let messages = try body.required("messages").elements(atMost: limits.messages)
    guard !messages.isEmpty else {
      throw .invalidRequest("messages: at least one message is required", param: "messages")
    }
    for message in messages {
      let role = try message.object().required("role")
      let content = try message.required("content")
      switch try role.string() {
      case "user": try writeUser(content)
      case "assistant": try writeAssistant(content)
      case "system": try writeSystem(content)
      default: throw role.typeMismatch("'user', 'assistant' or 'system'")
      }
    }
    writer.endArray()
  }

  private mutating func writeSystem(_ field: RequestField) throws(APIError) {
    var parts: [ContentPart] = []
    for block in try content.blocks(field) {
      guard try content.type(block) == "text" else { throw block.typeMismatch("a text block") }
      if let text = try content.text(block) { parts.append(.text(text)) }
    }
    if !parts.isEmpty { write(role: "system", parts) }
  }

  private mutating func writeUser(_ field: RequestField) throws(APIError) {
    let blocks = try content.blocks(field)
    var parts: [ContentPart] = []
    var results = 0
    for block in blocks where try content.type(block) == "tool_result" {
      results += 1
      parts += try writeToolResult(block)
    }
    for block in blocks where try content.type(block) != "tool_result" {
      parts += try content.parts(block)
    }
    if !parts.isEmpty || results == 0 { write(role: "user", parts) }
  }

  /// Returns the parts that a tool message cannot hold. They go into the next user message.
  private mutating func writeToolResult(
    _ block: RequestField
  ) throws(APIError) -> [ContentPart] {
    let id = try block.text("tool_use_id")
    var texts: [ContentPart] = []
    var others: [ContentPart] = []
    if let field = try block.field("content") {
      for inner in try content.blocks(field) {
        for part in try content.parts(inner) {
          if part.text == nil { others.append(part) } else { texts.append(part) }
        }
      }
    }
    if texts.isEmpty, !others.isEmpty {
      texts = [.text(RawText("The result is attached to the next message."))]
    }
    // OpenAI has no error flag for tool results.
    if try block.field("is_error")?.bool() == true {
      var text = RawText("Error: ")
      if let first = texts.first?.text { text.append(first) }
      texts.replaceSubrange(0..<min(1, texts.count), with: [.text(text)])
    }
    writer.beginObject()
    writer.field("role", "tool")
    writer.key("tool_call_id")
    writer.rawText(id)
    writer.key("content")
    ContentPart.write(texts, to: &writer)
    writer.endObject()
    if others.isEmpty { return [] }
    return [.text(RawText("Attached to the result of tool call \(id.decoded):"))] + others
  }

  /// Thinking blocks are dropped: chat completions have no field for them, and other providers
  /// cannot verify their signatures.
  private mutating func writeAssistant(_ field: RequestField) throws(APIError) {
    var parts: [ContentPart] = []
    var calls: [RequestField] = []
    for block in try content.blocks(field) {
      switch try content.type(block) {
      case "text": if let text = try content.text(block) { parts.append(.text(text)) }
      case "tool_use": calls.append(block)
      case "thinking", "redacted_thinking": break
      case let type: throw block.unsupported("a block of type '\(type)'")
      }
    }
    writer.beginObject()
    writer.field("role", "assistant")
    writer.key("content")
    if parts.isEmpty, !calls.isEmpty {
      writer.null()
    } else {
      ContentPart.write(parts, to: &writer)
    }
    if !calls.isEmpty {
      writer.key("tool_calls")
      writer.beginArray()
      for call in calls { try writeToolCall(call) }
      writer.endArray()
    }
    writer.endObject()
  }

  private mutating func writeToolCall(_ call: RequestField) throws(APIError) {
    let id = try call.text("id")
    let name = ToolNames.upstream(try call.required("name").string())
    let input = try call.required("input").object()
    writer.object { object in
      object.key("id")
      object.rawText(id)
      object.field("type", "function")
      object.object("function") { function in
        function.field("name", name)
        function.field("arguments", String(decoding: input.node.rawBytes, as: UTF8.self))
      }
    }
  }

  private mutating func write(role: String, _ parts: [ContentPart]) {
    writer.beginObject()
    writer.field("role", role)
    writer.key("content")
    ContentPart.write(parts, to: &writer)
    writer.endObject()
  }
}
