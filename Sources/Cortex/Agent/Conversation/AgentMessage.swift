import JSON
import LLMProtocols

/// A message in the agent's conversation with the model, encoded in the chat completions format.
struct AgentMessage: Sendable {
  let role: String
  /// A JSON object.
  let bytes: [UInt8]
  /// The estimated token count.
  let tokens: Int
  /// Whether the message holds images from tools, which may be dropped.
  var hasImages = false
  /// Whether the client has never seen the message, because it was restored from server-side state.
  var isHidden = false
  /// Renders a tool result again with at most the given bytes of text.
  var render: (@Sendable (Int) -> AgentMessage)?

  init(_ node: JSONNode) {
    role = node.member("role")?.string ?? ""
    bytes = Array(node.rawBytes)
    tokens = TokenEstimate.message(node)
  }

  init(role: String, _ body: (inout JSONWriter) -> Void) {
    self.role = role
    var writer = JSONWriter()
    writer.object { message in
      message.field("role", role)
      body(&message)
    }
    bytes = writer.bytes
    tokens = (try? JSONDocument(parsing: bytes)).map { TokenEstimate.message($0.root) } ?? 0
  }

  init(role: String, text: String) { self.init(role: role) { $0.field("content", text) } }

  private var root: JSONNode? {
    (try? JSONDocument(parsing: bytes, limits: .init(bytes: 64 << 20)))?.root
  }

  /// The text of the content, whether that is a string or a list of parts.
  var text: String {
    guard let content = root?.member("content") else { return "" }
    return content.string
      ?? content.elements.map { $0.string ?? $0.member("text")?.string ?? "(an image or a file)" }
      .joined(separator: "\n\n")
  }

  /// The message as a line of a transcript, with placeholders for tool calls and attachments.
  var transcript: String {
    let calls = (root?.member("tool_calls")?.elements ?? []).map { call in
      let function = call.member("function")
      return "\n(calls \(function?.member("name")?.string ?? "?") with "
        + "\(function?.member("arguments")?.string ?? "{}"))"
    }
    return "\(role): \(text)\(calls.joined())"
  }

  /// Returns a tool result with at most `limit` bytes of text, or nil if it is already short.
  func truncated(to limit: Int) -> AgentMessage? {
    guard bytes.count > limit + 500 else { return nil }
    let id = root?.member("tool_call_id")
    // Start from the original text if possible, so that the omitted bytes are counted correctly.
    let render =
      render ?? { [role, id = id?.string, text] limit in
        AgentMessage(role: role) { message in
          message.optionalField("tool_call_id", id)
          message.field("content", text.removingMiddle(toFit: limit))
        }
      }
    var short = render(limit)
    short.render = render
    return short.bytes.count < bytes.count ? short : nil
  }

  /// Replaces the message's content with a placeholder text.
  mutating func dropImages(placeholder: String = "(An image was removed here.)") {
    let isHidden = isHidden
    self = AgentMessage(role: role, text: placeholder)
    self.isHidden = isHidden
  }

  /// Creates the assistant message for a model response. `ids` replace the IDs of its tool calls.
  init(_ response: AccumulatedChoice, ids: [String]) throws {
    var message = try response.messageValue()
    // Ignore calls without a name.
    let calls = (message["tool_calls"]?.array ?? []).filter {
      $0["function"]?["name"]?.string?.isEmpty == false
    }
    message["tool_calls"] = .array(
      zip(calls, ids).map { call, id in
        var call = call
        call["id"] = .string(id)
        // Some providers omit these, but require them in the next request.
        call["type"] = "function"
        if call["function"]?["arguments"]?.string?.isEmpty != false {
          call["function"]?["arguments"] = "{}"
        }
        return call
      })
    self.init(try JSONDocument(parsing: message.encoded).root)
  }
}

extension AccumulatedChoice {
  /// Returns the assistant message, including reasoning and provider-specific fields.
  func messageValue() throws -> JSONValue {
    var writer = JSONWriter()
    writeMessage(to: &writer)
    return try JSONValue(parsing: writer.bytes)
  }
}
