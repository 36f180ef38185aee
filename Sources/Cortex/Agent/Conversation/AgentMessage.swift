import JSON
import LLMProtocols

/// A message of a conversation, as the provider gets it.
struct AgentMessage: Sendable {
  let role: String
  /// A JSON object.
  let bytes: [UInt8]
  /// By estimate.
  let tokens: Int
  /// Whether there is a picture in it that may be forgotten.
  var hasImages = false
  /// Whether it is of an earlier turn, and the client does not know of it.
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

  /// - Parameter words: what the model is told in place of the pictures.
  mutating func dropImages(placeholder: String = "(There was a picture here.)") {
    let isHidden = isHidden
    self = AgentMessage(role: role, text: placeholder)
    self.isHidden = isHidden
  }

  /// What the model has said, as it goes back to it.
  ///
  /// - Parameter ids: of its calls, in place of those that it gave.
  init(_ answer: AccumulatedChoice, ids: [String]) throws {
    var writer = JSONWriter()
    answer.writeMessage(to: &writer)
    var message = try JSONValue(parsing: writer.bytes)
    // Calls without a name are none.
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
