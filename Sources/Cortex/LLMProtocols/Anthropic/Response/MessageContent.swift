import JSON

/// Translates a non-streaming chat completions message to Anthropic content blocks, in the order of
/// a stream: thinking, text, tool calls.
struct MessageContent {
  private(set) var blocks: [[UInt8]] = []
  private(set) var hasTools = false
  private(set) var hasRefusal = false
  private let context: MessagesResponse.Context

  init(for context: MessagesResponse.Context) { self.context = context }

  mutating func add(_ message: JSONNode) {
    if context.showsThinking, let thinking = UpstreamText.reasoning(message).first {
      add("thinking", text: thinking.rawBytes, with: ("signature", ""))
    }
    // As in a stream, a refusal becomes text plus a stop reason.
    var text = RawText()
    for piece in UpstreamText.content(message) { text.append(piece) }
    if let refusal = message.member("refusal"), !refusal.rawContents.isEmpty {
      hasRefusal = true
      text.append(refusal)
    }
    if !text.isEmpty { add("text", text: text.quoted) }
    for (index, call) in (message.member("tool_calls")?.elements ?? []).enumerated() {
      add(tool: call, index: index)
    }
  }

  private mutating func add(
    _ type: String, text: some Collection<UInt8>, with extra: (name: String, value: String)? = nil
  ) {
    var writer = JSONWriter(reserving: text.count + 64)
    writer.object { block in
      block.field("type", type)
      block.key(type)
      block.raw(text)
      if let extra { block.field(extra.name, extra.value) }
    }
    blocks.append(writer.bytes)
  }

  private mutating func add(tool call: JSONNode, index: Int) {
    guard let function = call.member("function"), let name = function.member("name")?.string,
      !name.isEmpty
    else { return }
    hasTools = true
    let id = call.member("id")?.string ?? ""
    var writer = JSONWriter(reserving: call.rawBytes.count + 64)
    writer.object { block in
      block.field("type", "tool_use")
      block.field("id", id.isEmpty ? ToolUseID.make(message: context.id, index: index) : id)
      block.field("name", context.toolNames.original(name))
      block.key("input")
      Self.writeInput(function.member("arguments"), to: &block)
    }
    blocks.append(writer.bytes)
  }

  /// Writes the arguments as an object. Invalid JSON is wrapped under `invalid_json`, so that the
  /// client's validation fails and tells the model, and the rest of the response survives.
  private static func writeInput(_ arguments: JSONNode?, to writer: inout JSONWriter) {
    // Some servers send an object instead of a string.
    if let arguments, arguments.isObject { return writer.raw(arguments.rawBytes) }
    let text = arguments?.string ?? ""
    let bytes = Array(text.utf8)
    if let document = try? JSONDocument(parsing: bytes, limits: .init(bytes: 64 << 20)),
      document.root.isObject
    {
      return writer.raw(document.root.rawBytes)
    }
    writer.object { input in
      if text.contains(where: { !$0.isWhitespace }) { input.field("invalid_json", text) }
    }
  }
}

/// Generates IDs for tool calls that the provider sent without one.
enum ToolUseID {
  static func make(message: String, index: Int) -> String {
    let base = message.hasPrefix("msg_") ? message.dropFirst(4) : message[...]
    return "toolu_\(base)_\(index)"
  }
}

/// Finds the non-empty strings in a provider's message or delta.
enum UpstreamText {
  /// `content` is a string, or an array of parts from Mistral.
  static func content(_ message: JSONNode) -> [JSONNode] {
    guard let content = message.member("content") else { return [] }
    let texts = content.isArray ? content.elements.compactMap { $0.member("text") } : [content]
    return texts.filter { !$0.rawContents.isEmpty }
  }

  /// vLLM, DeepSeek and others use `reasoning_content`. Newer servers use `reasoning`.
  static func reasoning(_ message: JSONNode) -> [JSONNode] {
    let names = ["reasoning_content", "reasoning"]
    for name in names {
      if let text = message.member(name), !text.rawContents.isEmpty { return [text] }
    }
    return []
  }
}
