import JSON

/// The nonstandard fields of an assistant message that its provider wants back with the results of
/// the message's tool calls. They travel through the client as a ``ReasoningSignature``.
struct ChatExtensions: Sendable {
  /// The fields in which Gemini, OpenRouter and LiteLLM put signatures.
  static let messageFields = ["extra_content", "reasoning_details", "thinking_blocks"]
  private static let standardCallFields: Set<String> = ["index", "id", "type", "function"]

  var ofMessage = JSONObject()
  /// By call ID, the fields that arrived too late to become part of the ``ToolCallID``.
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

  /// Returns the nonstandard fields of a tool call, or of one of its deltas.
  static func fields(ofCall call: JSONNode) -> JSONObject {
    var fields = JSONObject()
    for (key, value) in call.members where !standardCallFields.contains(key) && !value.isNull {
      fields[key] = try? JSONValue(value)
    }
    return fields
  }
}
