package import JSON

/// The fields that the gateway reads from an event of a `/v1/responses` stream
/// (https://platform.openai.com/docs/api-reference/responses-streaming).
package struct ResponsesEvent: Sendable {
  package let root: JSONNode
  /// Such as `response.output_text.delta`.
  package let type: String

  /// Throws if the input is neither a JSON object nor an error.
  package init(parsing data: [UInt8]) throws(JSONError) {
    root = try JSONDocument(parsing: data, limits: .init(bytes: 64 << 20)).root
    guard root.isObject || ErrorObject(root) != nil else {
      throw JSONError(.unexpectedByte(data.first ?? 0), at: root.offset)
    }
    type = root.member("type")?.string ?? ""
  }

  /// Nil if it is missing, or too large to increment safely.
  package var sequenceNumber: Int? {
    root.member("sequence_number")?.integer.flatMap { $0 < 1 << 53 ? $0 : nil }
  }

  /// Whether this event ends the stream.
  package var isLast: Bool {
    switch type {
    case "response.completed", "response.incomplete", "response.failed", "response.cancelled",
      "error":
      true
    default: error != nil
    }
  }

  /// The response object, which only lifecycle events carry.
  package var response: JSONNode? { root.nonNullMember("response") }

  /// The usage, once the response has ended.
  package var usage: TokenUsage? { response.flatMap { TokenUsage.find(in: $0) } }

  /// Generated text: content, refusals, reasoning or tool arguments. Audio is excluded, because
  /// only the provider can count it.
  package var delta: JSONNode? {
    guard type.hasSuffix(".delta"), !type.hasSuffix("audio.delta") else { return nil }
    return root.member("delta").flatMap { $0.isString ? $0 : nil }
  }

  /// The error, if the response failed.
  package var error: ErrorObject? {
    switch type {
    case "error":
      ErrorObject(root)
        ?? ErrorObject(
          root.member("message")?.string ?? "the provider reported an error without a message",
          type: "server_error",
          param: root.member("param")?.string,
          code: root.member("code")?.string)
    case "response.failed": response.flatMap(ErrorObject.init)
    // Some servers report errors as in Chat Completions.
    case "": ErrorObject(root)
    default: nil
    }
  }

  /// Encodes a gateway error as the stream's last event.
  package static func encodeError(_ error: ErrorObject, sequenceNumber: Int) -> [UInt8] {
    var writer = JSONWriter(reserving: error.message.utf8.count + 96)
    writer.object { event in
      event.field("type", "error")
      event.optionalField("code", error.code ?? error.type)
      event.field("message", error.message)
      event.optionalField("param", error.param)
      event.field("sequence_number", sequenceNumber)
    }
    return writer.bytes
  }
}
