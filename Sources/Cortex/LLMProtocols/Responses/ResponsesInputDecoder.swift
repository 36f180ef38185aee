import JSON

/// Decodes `instructions` and `input` of a Responses request into messages.
struct ResponsesInputDecoder {
  private(set) var messages: [ModelMessage] = []
  private(set) var requestsCompaction = false
  /// The request's tools. Input items can add more.
  var tools: ResponsesToolDecoder
  private let limits: RequestLimits

  init(limits: RequestLimits) {
    self.limits = limits
    tools = ResponsesToolDecoder(limit: limits.tools)
  }

  mutating func decode(_ body: RequestField) throws(APIError) {
    add(.text(try body.field("instructions")?.text() ?? ""), as: .system)
    let input = try body.required("input")
    if let text = JSONString(input.node) {
      add(.text(text), as: .user)
    } else if input.node.isArray {
      for item in try input.elements(atMost: limits.messages) {
        try addItem(item.object())
        try messages.appendCacheMarker(of: item)
      }
    } else {
      throw input.typeMismatch("a string or a list of items")
    }
    guard !messages.isEmpty else { throw input.typeMismatch("at least one message with content") }
  }

  private mutating func add(_ parts: [ModelMessage.Part], as role: ModelMessage.Role) {
    if !parts.isEmpty { messages.append(parts, as: role) }
  }

  private mutating func addItem(_ item: RequestField) throws(APIError) {
    let isReference = item.node.member("role") == nil && item.node.member("id") != nil
    switch try item.field("type")?.string() ?? (isReference ? "item_reference" : "message") {
    case "message":
      let role = try Self.role(item.required("role"))
      add(try content(item.required("content"), of: role), as: role)
    case "agent_message":
      // Codex passes messages between its agents in these items.
      let author = try item.required("author").string()
      let parts = try content(item.required("content"), of: .user)
      add([.text("Message from the agent \(author):")] + parts, as: .user)
    case "reasoning": try addReasoning(item)
    case "function_call":
      try addCall(item, to: ToolName(item), arguments: item.required("arguments").text())
    case "custom_tool_call":
      let arguments: JSONValue = ["input": .string(try item.required("input").string())]
      try addCall(item, to: ToolName(item), arguments: JSONString(arguments.text))
    case "function_call_output", "custom_tool_call_output":
      try addResult(item, content: content(item.required("output"), of: .user))
    case "tool_search_call":
      guard try Self.isClientSearch(item) else { return }
      let arguments = try item.required("arguments").value()
      try addCall(item, to: .toolSearch, arguments: JSONString(arguments.string ?? arguments.text))
    case "tool_search_output":
      let names = try tools.add(item.required("tools"))
      guard try Self.isClientSearch(item) else { return }
      let result: JSONValue = ["loaded_tools": .array(names.map { .string($0) })]
      try addResult(item, content: [.text(JSONString(result.text))])
    case "additional_tools": try tools.add(item.required("tools"))
    // The message that follows a search contains what the model learned from it.
    case "web_search_call": break
    case "compaction_trigger": requestsCompaction = true
    case "compaction":
      guard let text = Compaction.message(content: try item.field("encrypted_content")?.string())
      else { throw item.unsupported("A conversation that another provider has compacted") }
      add([.text(JSONString(text))], as: .user)
    case "item_reference": throw item.needsStoredState
    case let type: throw item.unsupported("An item of type \"\(type.prefix(64))\"")
    }
  }

  private mutating func addReasoning(_ item: RequestField) throws(APIError) {
    var texts: [JSONString] = []
    for name in ["content", "summary"] where texts.isEmpty {
      for part in try item.field(name)?.elements(atMost: limits.messages) ?? [] {
        let text = try part.object().required("text").text()
        if !text.isEmpty { texts.append(text) }
      }
    }
    let carried = try item.field("encrypted_content")?.string() ?? ""
    let signature = ReasoningSignature(carried: carried, native: .encrypted)
    guard !texts.isEmpty || signature != nil else { return }
    add([.reasoning(texts.joined(separator: "\n\n"), signature)], as: .assistant)
  }

  private mutating func addCall(
    _ item: RequestField, to tool: ToolName, arguments: JSONString
  ) throws(APIError) {
    let id = ToolCallID(carried: try item.required("call_id").string())
    add([.toolCall(id: id, name: tool.upstream, arguments: arguments)], as: .assistant)
  }

  private mutating func addResult(
    _ item: RequestField, content: [ModelMessage.Part]
  ) throws(APIError) {
    let id = ToolCallID(carried: try item.required("call_id").string())
    add(.toolResult(id, content: content), as: .user)
  }

  func content(
    _ content: RequestField, of role: ModelMessage.Role
  ) throws(APIError) -> [ModelMessage.Part] {
    try content.content(of: "parts", atMost: limits.messages) { part, type throws(APIError) in
      switch type {
      case "input_text", "output_text": return .text(try part.required("text").text())
      case "refusal": return .text(try part.required("refusal").text())
      // Codex expects the provider to have encrypted an agent's message. No other API does.
      case "encrypted_content": return .text(try part.required("encrypted_content").text())
      case "input_image" where role == .user: return [.attachment(try Self.image(part))]
      case "input_file" where role == .user: return [.attachment(try Self.file(part))]
      default:
        throw part.unsupported("\"\(type.prefix(64))\" content with the role \(role.rawValue)")
      }
    }
  }

  private static func image(_ part: RequestField) throws(APIError) -> Attachment {
    let source: Attachment.Source =
      if let id = try part.field("file_id") {
        .fileID(try id.string())
      } else {
        .init(url: try part.required("image_url").text())
      }
    // Only the Responses API has `original`.
    let detail = try part.field("detail")?.string()
    return Attachment(
      kind: .image(detail: detail == "original" ? "high" : detail), source: source,
      field: part.path)
  }

  private static func file(_ part: RequestField) throws(APIError) -> Attachment {
    let source: Attachment.Source
    if let id = try part.field("file_id") {
      source = .fileID(try id.string())
    } else if let url = try part.field("file_url") {
      source = .init(url: try url.text())
    } else {
      source = .init(fileData: try part.required("file_data").text())
    }
    let filename = try part.field("filename")?.string() ?? "document.pdf"
    return Attachment(kind: .document(filename: filename), source: source, field: part.path)
  }

  private static func role(_ field: RequestField) throws(APIError) -> ModelMessage.Role {
    let name = try field.string()
    guard let role = ModelMessage.Role(rawValue: name == "developer" ? "system" : name) else {
      throw field.typeMismatch("user, assistant, system or developer")
    }
    return role
  }

  /// Whether the client ran a tool search. A search that the server ran has no call ID.
  private static func isClientSearch(_ item: RequestField) throws(APIError) -> Bool {
    guard try item.field("call_id") != nil else { return false }
    return try item.field("execution")?.string() != "server"
  }
}
