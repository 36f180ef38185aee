import JSON

/// A content block (text, thinking or a tool call) of an Anthropic Messages stream. It is either
/// being sent to the client (open) or queued behind the open block.
struct ContentBlock: Sendable {
  enum Kind: Sendable, Hashable {
    case text
    case thinking
    /// A tool call, with its number.
    case tool(Int)
  }

  let kind: Kind
  /// A tool call's ID. The first value wins, because some providers repeat it in every delta.
  var id = RawText()
  var name = RawText()
  /// The content buffered while the block is queued.
  private(set) var buffered = RawText()
  private(set) var arguments = JSONObjectScanner()

  init(_ kind: Kind) { self.kind = kind }

  /// Whether the block can be closed, so that the next one may open.
  var isComplete: Bool {
    switch kind {
    case .text, .thinking: true
    case .tool: arguments.isComplete
    }
  }

  /// Whether enough is known to send `content_block_start`.
  var canOpen: Bool {
    switch kind {
    case .text, .thinking: true
    case .tool: !name.isEmpty
    }
  }

  /// Scans a fragment of tool arguments and returns whether to forward it. Clients parse the
  /// accumulated text after each delta, and Anthropic's Python SDK fails on whitespace alone.
  mutating func scan(arguments fragment: JSONNode) -> Bool {
    guard let text = fragment.string else { return false }
    arguments.add(text.utf8)
    return !text.isEmpty && !arguments.isBlank
  }

  mutating func buffer(_ fragment: JSONNode) { buffered.append(fragment) }

  mutating func takeBuffered() -> RawText {
    defer { buffered = RawText() }
    return buffered
  }

  func start(
    index: Int, for context: MessagesResponse.Context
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
            id.isEmpty ? RawText(ToolUseID.make(message: context.id, index: call)) : id)
          block.field("name", context.toolNames.original(name.decoded))
          block.object("input") { _ in }
        }
      }
    }
  }

  /// `fragment` is JSON-escaped text, which is forwarded without decoding.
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
