import JSON

/// Reads and writes the Realtime API server events that matter to the gateway
/// (https://platform.openai.com/docs/api-reference/realtime-server-events).
package enum RealtimeEvent {
  /// The event types that report usage.
  private static let usageEventTypes = [
    "response.done", "conversation.item.input_audio_transcription.completed",
  ]

  /// Returns the usage that an event reports, if any, and whether it is that of a response. The
  /// other kind, a transcription's, can arrive at any time. Most events carry audio and are not
  /// parsed.
  package static func usage(in event: [UInt8]) -> (tokens: TokenUsage, endsResponse: Bool)? {
    guard usageEventTypes.contains(where: { event.contains(text: $0) }),
      let root = try? JSONDocument(parsing: event, limits: .init(bytes: 16 << 20)).root,
      let type = root.member("type")?.string, usageEventTypes.contains(type)
    else { return nil }
    let usage = root.member("response")?.member("usage") ?? root.member("usage")
    return usage.flatMap(TokenUsage.init).map { ($0, type == "response.done") }
  }

  /// Estimates the output tokens in a response delta, and returns 0 for other events. It inspects
  /// only the first bytes, where the type is.
  package static func generatedTokens(in event: [UInt8]) -> Int {
    let start = Array(event.prefix(256))
    guard start.contains(text: "\"response."), start.contains(text: ".delta\"") else { return 0 }
    return start.contains(text: "audio.delta\"")
      ? MediaEstimate.outputAudioTokens(base64Bytes: event.count) : 1
  }

  /// Encodes a gateway error as an `error` event.
  package static func encodeError(_ error: ErrorObject, eventID: String) -> [UInt8] {
    var writer = JSONWriter(reserving: error.message.utf8.count + 128)
    writer.object { event in
      event.field("type", "error")
      event.field("event_id", eventID)
      event.object("error") { object in
        object.field("type", error.type)
        object.optionalField("code", error.code)
        object.field("message", error.message)
        object.optionalField("param", error.param)
        object.optionalField("event_id", nil)
      }
    }
    return writer.bytes
  }
}
