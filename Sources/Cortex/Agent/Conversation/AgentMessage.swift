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

  /// Replaces the message's content with a placeholder text.
  mutating func dropImages(placeholder: String = "(An image was removed here.)") {
    let isHidden = isHidden
    self = AgentMessage(role: role, text: placeholder)
    self.isHidden = isHidden
  }

  /// Creates the assistant message for a model response. `ids` replace the IDs of its tool calls.
  init(_ response: AccumulatedChoice, ids: [String]) throws {
    var writer = JSONWriter()
    response.writeMessage(to: &writer)
    var message = try JSONValue(parsing: writer.bytes)
    // Ignore calls without a name.
    let calls = (message["tool_calls"]?.array ?? []).filter { $0["function"]?["name"] != nil }
    message["tool_calls"] = .array(
      zip(calls, ids).map { call, id in
        var call = call
        call["id"] = .string(id)
        return call
      })
    self.init(try JSONDocument(parsing: message.encoded).root)
  }
}
