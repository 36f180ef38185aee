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
  ///
  /// A provider ignores the fields that its API lacks, so no field keeps another from being recorded.
  init(_ node: JSONNode) {
    guard node.isObject else {
      self.init(role: "user", parts: Part.parts(ofBlock: node))
      return
    }
    let fields = SpelledFields(node)
    let role = fields["role"].last?.shortText
    let isToolResult = role == "tool" || role == "function"
    var parts = Part.parts(byTypeOf: fields)
    if isToolResult {
      let kind = Part.Kind.toolResult(id: fields["tool_call_id"].last?.shortText)
      parts.append(Part(kind, joining: fields["content"]))
    } else if role != nil || !Part.typeReadsContent(fields) {
      parts += Part.prose(of: fields)
    }
    parts += Part.chatCalls(of: fields).compactMap { Part(chatCall: $0) }
    let impliedRole =
      switch parts.first?.kind {
      case .toolResult?: "tool"
      case .toolCall?, .reasoning?: "assistant"
      case .text?, .omitted?, nil: "user"
      }
    self.init(role: isToolResult ? "tool" : role ?? impliedRole, parts: parts)
  }
}

extension TranscriptMessage.Part {
  /// The types of blocks and items that have their content in the same fields.
  private enum Layout {
    case message, text, thinking, reasoning, toolCall, toolResult, toolOutput, unknown

    init(type: String) {
      self =
        switch type {
        case "message": .message
        case "text", "input_text", "output_text", "summary_text", "reasoning_text", "refusal": .text
        case "thinking": .thinking
        case "reasoning": .reasoning
        case _ where type.hasSuffix("tool_result"): .toolResult
        case _ where type.hasSuffix("tool_use") || type.hasSuffix("_call"): .toolCall
        case _ where type.hasSuffix("_call_output"): .toolOutput
        default: .unknown
        }
    }
  }

  /// Reads a tool call of Chat Completions, or a streamed fragment of one. Returns nil if it has no content.
  init?(chatCall node: JSONNode) {
    let fields = SpelledFields(node)
    let calls = [fields] + fields["function", "custom"].map(SpelledFields.init)
    let name = calls.flatMap { $0["name"] }.last?.shortText
    let arguments = calls.flatMap { $0["arguments", "input"] }
    guard calls.count > 1 || name != nil || !arguments.isEmpty else { return nil }
    self.init(.toolCall(id: fields["id"].last?.shortText, name: name ?? ""), values: arguments)
  }

  /// Makes one part of strings, and of the text in blocks or lists of blocks.
  init(_ kind: Kind, joining contents: [JSONNode]) {
    self.init(kind: kind)
    for block in contents.flatMap(\.elementsOrSelf) {
      let fields = SpelledFields(block)
      let texts = block.isString ? [block] : fields["text", "stdout", "stderr"]
      for value in texts { appendLine(of: value) }
      if texts.isEmpty {
        appendLine(RawText("[\(fields["type"].last?.shortText ?? "unknown") omitted]"))
      }
    }
  }

  /// Makes one part of strings, and of the JSON of other values.
  private init(_ kind: Kind, values: [JSONNode]) {
    self.init(kind: kind)
    for value in values { appendLine(of: value) }
  }

  private mutating func appendLine(of value: JSONNode) {
    appendLine(value.isString ? RawText(value) : RawText(json: value))
  }

  private mutating func appendLine(_ line: RawText) {
    if !text.isEmpty, !line.isEmpty { text.append(RawText("\n")) }
    text.append(line)
  }

  /// Reads strings, blocks and lists of blocks.
  static func parts(of contents: [JSONNode]) -> [Self] {
    contents.filter { !$0.isString("") }.flatMap(\.elementsOrSelf).flatMap { parts(ofBlock: $0) }
  }

  /// Reads a string, a content block or an item of Responses. The result is never empty.
  static func parts(ofBlock node: JSONNode) -> [Self] {
    if node.isString { return [Self(kind: .text, text: RawText(node))] }
    let parts = parts(byTypeOf: SpelledFields(node))
    return parts.isEmpty ? [Self(kind: .omitted(type: "unknown"))] : parts
  }

  /// Reads the fields that belong to the `type` of a block or an item, and its `text` whatever the type.
  fileprivate static func parts(byTypeOf fields: SpelledFields) -> [Self] {
    let id = fields["id", "tool_use_id", "call_id"].last?.shortText
    var layouts: Set<Layout> = []
    var parts: [Self] = []
    for type in fields["type"].compactMap(\.shortText) {
      let layout = Layout(type: type)
      guard layouts.insert(layout).inserted else { continue }
      switch layout {
      case .message, .text: break
      case .thinking: parts.append(Self(.reasoning, values: fields["thinking"]))
      case .reasoning: parts.append(Self(.reasoning, joining: fields["summary", "content"]))
      case .toolCall:
        // Built-in tools have no name, and some have their result in the same item.
        let kind = Kind.toolCall(id: id, name: fields["name"].last?.shortText ?? type)
        parts.append(
          Self(kind, values: fields["arguments", "input", "action", "operation", "code"]))
        let output = fields["output"]
        if !output.isEmpty { parts.append(Self(.toolResult(id: id), joining: output)) }
      case .toolResult: parts.append(Self(.toolResult(id: id), joining: fields["content"]))
      case .toolOutput: parts.append(Self(.toolResult(id: id), joining: fields["output"]))
      case .unknown: parts.append(Self(kind: .omitted(type: type)))
      }
    }
    if layouts.contains(.text) || !fields["text"].isEmpty {
      parts.append(Self(.text, values: fields["text", "refusal"]))
    }
    return parts
  }

  /// Whether ``parts(byTypeOf:)`` reads the field `content`.
  fileprivate static func typeReadsContent(_ fields: SpelledFields) -> Bool {
    let layouts = fields["type"].compactMap(\.shortText).map(Layout.init)
    return layouts.contains(.reasoning) || layouts.contains(.toolResult)
  }

  /// Returns the parts of a message or a streamed delta, except for the tool calls of Chat Completions.
  static func prose(of message: SpelledFields) -> [Self] {
    // Some servers send the same text under both names.
    var seen: Set<RawText> = [RawText()]
    let reasoning = message["reasoning_content", "reasoning"].map { RawText($0) }
      .filter { seen.insert($0).inserted }
    return reasoning.map { Self(kind: .reasoning, text: $0) }
      + parts(of: message["content", "refusal"])
  }

  static func chatCalls(of message: SpelledFields) -> [JSONNode] {
    message["tool_calls", "function_call"].flatMap(\.elementsOrSelf)
  }
}

extension JSONNode {
  /// The elements of a list, or else this value.
  var elementsOrSelf: [JSONNode] { isArray ? elements : [self] }

  /// The start of a name or an ID; nil if it is empty.
  var shortText: String? {
    string.flatMap { $0.isEmpty ? nil : String(decoding: $0.utf8.prefix(128), as: UTF8.self) }
  }
}
