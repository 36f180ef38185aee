import JSON

/// The part of a ``ToolResult`` that the agent keeps for the model.
struct ToolOutput: Sendable {
  let images: [ToolResult.Image]
  private let preamble: String
  let source: String?
  private let excerpt: Excerpt
  /// False for a note about a failure.
  var hasSucceeded = false

  /// - Parameters:
  ///   - result: The tool's result.
  ///   - capacity: The most bytes of text to keep.
  ///   - offset: Where the model wants to read, or nil if the tool is not paged.
  init(_ result: ToolResult, capacity: Int, offset: Int? = nil) {
    images = result.images
    preamble = result.preamble
    source = result.source
    let text = result.text.isEmpty ? "(nothing)" : result.text
    // Some models fill in every optional argument, so an offset of 0 does not override a section.
    if offset == 0, let section = result.section {
      excerpt = Excerpt(text, capacity: capacity, section: section)
    } else {
      excerpt = Excerpt(text, capacity: capacity, from: offset ?? 0, isPaged: offset != nil)
    }
  }

  /// Returns the tool message with at most `limit` bytes of the text. Untrusted text is delimited.
  func message(callID: String, delimiter: String, limit: Int) -> AgentMessage {
    let render: @Sendable (Int) -> AgentMessage = { [preamble, excerpt, source] limit in
      let text = preamble + excerpt.text(limit: limit)
      return AgentMessage(role: "tool") { message in
        message.field("tool_call_id", callID)
        message.field(
          "content",
          source.map { UntrustedText.delimited(text, source: $0, delimiter: delimiter) } ?? text)
      }
    }
    var message = render(limit)
    message.render = render
    return message
  }
}
