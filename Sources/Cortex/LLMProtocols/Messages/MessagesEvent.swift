package import JSON

/// An event of a Messages stream, parsed in place
/// (https://platform.claude.com/docs/en/build-with-claude/streaming).
package struct MessagesEvent: Sendable {
  package let root: JSONNode
  /// Such as `content_block_delta`.
  package let type: String

  /// Returns nil if the data is neither a JSON object nor an error.
  package init?(parsing data: [UInt8]) {
    guard let root = try? JSONDocument(parsing: data, limits: .init(bytes: 64 << 20)).root,
      root.isObject || ErrorObject(root) != nil
    else { return nil }
    self.root = root
    type = root.member("type")?.string ?? ""
  }

  /// The error, if the response failed.
  package var error: ErrorObject? { ErrorObject(root) }

  /// Generated text: content, thinking or tool arguments.
  var delta: JSONNode? {
    guard type == "content_block_delta", let delta = root.member("delta") else { return nil }
    return delta.member("text") ?? delta.member("thinking") ?? delta.member("partial_json")
  }
}

/// The usage of a Messages stream. `message_start` has the input tokens, and `message_delta` has
/// the output tokens and any count that has changed.
struct MessagesUsage: Sendable {
  private static let fields = [
    "input_tokens", "cache_creation_input_tokens", "cache_read_input_tokens", "cache_creation",
    "output_tokens", "output_tokens_details", "server_tool_use", "iterations", "service_tier",
    "speed", "inference_geo",
  ]

  private var counts = JSONObject()

  /// Returns the total so far, or nil if the event reports no usage.
  mutating func add(_ event: MessagesEvent) -> TokenUsage? {
    guard let usage = (event.root.member("message") ?? event.root).nonNullMember("usage") else {
      return nil
    }
    for name in Self.fields {
      // Some compatible servers send zero for the counts that they do not repeat.
      guard let value = usage.nonNullMember(name), value.tokenCount != 0 || counts[name] == nil
      else { continue }
      counts[name] = try? JSONValue(value)
    }
    var message = event.root.member("delta").flatMap { try? JSONValue($0).object } ?? JSONObject()
    message["usage"] = .object(counts)
    var total = TokenUsage.find(in: JSONDocument(encoding: .object(message)).root)
    total?.isPreliminary = event.type == "message_start"
    return total
  }
}
