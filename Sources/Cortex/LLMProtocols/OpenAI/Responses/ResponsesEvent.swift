package import JSON

/// One event of a `/v1/responses` stream, as far as the gateway looks into it.
///
/// Reference: https://platform.openai.com/docs/api-reference/responses-streaming
package struct ResponsesEvent: Sendable {
  package let root: JSONNode
  /// Such as `response.output_text.delta`.
  package let type: String

  /// - Throws: if the data is not a JSON object.
  package init(
    parsing data: [UInt8], limits: JSONDocument.Limits = .init(bytes: 64 << 20)
  ) throws(JSONError) {
    root = try JSONDocument(parsing: data, limits: limits).root
    guard root.isObject else { throw JSONError(.unexpectedByte(data.first ?? 0), at: root.offset) }
    type = root.member("type")?.string ?? ""
  }

  /// Nil also for one so large that nobody could count on from it.
  package var sequenceNumber: Int? {
    root.member("sequence_number")?.integer.flatMap { $0 < 1 << 53 ? $0 : nil }
  }

  /// Whether nothing follows.
  package var isLast: Bool {
    switch type {
    case "response.completed", "response.incomplete", "response.failed", "response.cancelled",
      "error":
      true
    default: false
    }
  }

  /// The response that the event belongs to; only events about the whole response have it.
  package var response: JSONNode? { root.present("response") }

  /// What was counted, once the response has ended.
  package var usage: TokenUsage? { response?.member("usage").flatMap(TokenUsage.init) }

  /// Text that was generated: content, refusals, reasoning, arguments of tools. Not audio, which is
  /// counted by the provider or not at all.
  package var delta: JSONNode? {
    guard type.hasSuffix(".delta"), !type.hasSuffix("audio.delta") else { return nil }
    return root.member("delta").flatMap { $0.string == nil ? nil : $0 }
  }

  /// Why the response failed.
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
    default: nil
    }
  }

  /// The event that ends a stream of responses with an error of ours.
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
