import JSON

/// One block of a streamed message: open, or waiting for its turn.
struct ContentBlock: Sendable {
  enum Kind: Sendable, Hashable {
    case text
    case thinking
    /// With the number of the call.
    case tool(Int)
  }

  let kind: Kind
  /// Of a tool: the first one that the provider sends, since some repeat it with every delta.
  var id = RawText()
  var name = RawText()
  /// What came while the block was waiting.
  private(set) var waiting = RawText()
  private(set) var arguments = JSONObjectScanner()

  init(_ kind: Kind) { self.kind = kind }

  /// Whether nothing more can come for this block, so that the next one may open.
  var isComplete: Bool {
    switch kind {
    case .text, .thinking: true
    case .tool: arguments.isComplete
    }
  }

  /// Whether enough is known to open it.
  var canOpen: Bool {
    switch kind {
    case .text, .thinking: true
    case .tool: !name.isEmpty
    }
  }

  /// Notes a fragment of arguments.
  ///
  /// - Returns: whether it has to be passed on. Clients parse what they have collected after each
  ///   delta, and Anthropic's Python SDK fails on white space alone.
  mutating func note(arguments fragment: JSONNode) -> Bool {
    guard let text = fragment.string else { return false }
    arguments.add(text.utf8)
    return !text.isEmpty && !arguments.isBlank
  }

  mutating func hold(_ fragment: JSONNode) { waiting.append(fragment) }

  mutating func takeWaiting() -> RawText {
    defer { waiting = RawText() }
    return waiting
  }

  func start(
    index: Int, for expectations: MessagesResponse.Expectations
  ) -> MessagesStreamEvent {
    MessagesStreamEvent(.contentBlockStart) { event in
      event.field("index", index)
      event.object("content_block") { block in
        switch kind {
        case .text:
          block.field("type", "text")
          block.field("text", "")
        case .thinking:
          block.field("type", "thinking")
          block.field("thinking", "")
          block.field("signature", "")
        case .tool(let call):
          block.field("type", "tool_use")
          block.key("id")
          block.rawText(
            id.isEmpty ? RawText(ToolUseID.make(message: expectations.id, index: call)) : id)
          block.field("name", expectations.toolNames.original(name.decoded))
          block.object("input") { _ in }
        }
      }
    }
  }

  /// - Parameter fragment: the inside of a JSON string, passed on without being decoded.
  func delta(index: Int, _ fragment: some Collection<UInt8>) -> MessagesStreamEvent {
    MessagesStreamEvent(.contentBlockDelta, reserving: fragment.count + 128) { event in
      event.field("index", index)
      event.object("delta") { delta in
        switch kind {
        case .text:
          delta.field("type", "text_delta")
          delta.key("text")
        case .thinking:
          delta.field("type", "thinking_delta")
          delta.key("thinking")
        case .tool:
          delta.field("type", "input_json_delta")
          delta.key("partial_json")
        }
        delta.ascii(fragment)
      }
    }
  }
}
