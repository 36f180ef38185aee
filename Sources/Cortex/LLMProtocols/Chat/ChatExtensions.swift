import JSON

/// The nonstandard fields of an assistant message that its provider wants back with the results of
/// the message's tool calls. They travel through the client as a ``ReasoningSignature``.
struct ChatExtensions: Sendable {
  /// The fields in which Gemini, OpenRouter and LiteLLM put signatures.
  static let messageFields = ["extra_content", "reasoning_details", "thinking_blocks"]
  private static let standardCallFields: Set<String> = ["index", "id", "type", "function"]

  var ofMessage = JSONObject()
  /// By call ID, the fields of the calls whose ``ToolCallID`` was sent before they were complete.
  var ofCalls = JSONObject()

  init() {}

  /// The signature comes from a client, so only the known fields are taken from it.
  init?(_ signature: ReasoningSignature) {
    guard signature.kind == .fields, let object = JSONObject(base64URL: signature.value[...])
    else { return nil }
    for name in Self.messageFields { ofMessage[name] = object[name] }
    ofCalls = object["tool_calls"]?.object ?? JSONObject()
  }

  /// Nil if there are no fields.
  var signature: ReasoningSignature? {
    var object = ofMessage
    if !ofCalls.members.isEmpty { object["tool_calls"] = .object(ofCalls) }
    return object.members.isEmpty ? nil : ReasoningSignature(.fields, object.base64URL)
  }

  func ofCall(_ id: String) -> JSONObject { ofCalls[id]?.object ?? JSONObject() }

  /// Adds the nonstandard fields of a tool call's delta to those of its earlier deltas.
  static func merge(call delta: JSONNode, into fields: inout JSONObject) {
    for (key, value) in delta.members where !standardCallFields.contains(key) {
      fields[key] = merged(fields[key], value, key: key)
    }
  }

  /// A signature may arrive in pieces, or be repeated. Empty values count as missing.
  private static func merged(_ old: JSONValue?, _ new: JSONNode, key: String) -> JSONValue? {
    if new.isObject {
      var object = old?.object ?? JSONObject()
      for (key, value) in new.members { object[key] = merged(object[key], value, key: key) }
      return object.members.isEmpty ? nil : .object(object)
    }
    guard let value = try? JSONValue(new), value != .null, value != "", value != old else {
      return old
    }
    guard key.hasSuffix("signature"), let start = old?.string, let rest = value.string else {
      return value
    }
    return .string(start + rest)
  }
}
