import Core
import JSON

/// The ID of a tool call, and the extension fields that the provider wants back with the call.
///
/// Gemini rejects a call without its `extra_content.google.thought_signature`
/// (https://ai.google.dev/gemini-api/docs/thought-signatures). Only the ID is returned by every
/// client, so the fields travel at its end.
struct ToolCallID: Sendable, Equatable {
  static let separator = "__cortex__"

  /// The provider's ID.
  var value: String
  /// Members of a Chat Completions tool call beyond the standard ones.
  var extensions = JSONObject()

  init(_ value: String) { self.value = value }

  /// Parses an ID from a client.
  init(carried text: String) {
    value = text
    guard text.containsBytes(of: Self.separator), let range = text.firstRange(of: Self.separator),
      let object = JSONObject(base64URL: text[range.upperBound...])
    else { return }
    value = String(text[..<range.lowerBound])
    extensions = object
  }

  /// The ID for the client.
  var carried: String {
    extensions.members.isEmpty ? value : value + Self.separator + extensions.base64URL
  }
}

extension JSONObject {
  init?(base64URL text: Substring) {
    guard let bytes = Base64URL.decode(text), let object = try? JSONValue(parsing: bytes).object
    else { return nil }
    self = object
  }

  var base64URL: String { Base64URL.encode(JSONValue.object(self).encoded) }
}
