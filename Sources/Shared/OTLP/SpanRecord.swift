import Tracing

/// The data of a trace span that is exported to the OpenTelemetry collector.
struct SpanRecord: Sendable {
  /// The limit on a span's attributes and events (the specification's default). The excess
  /// is only counted.
  static let maximumItems = 128
  /// The attributes that have prompts and answers, as JSON.
  static let contentAttributes = [
    "gen_ai.system_instructions", "gen_ai.input.messages", "gen_ai.output.messages",
  ]

  var context: TraceContext
  var parent: SpanID?
  var kind: SpanKind
  var name: String
  /// In nanoseconds since 1970, like `end`.
  var start: UInt64
  var end: UInt64 = 0
  var attributes: SpanAttributes = [:]
  var events: [SpanEvent] = []
  var droppedEvents = 0
  var status: SpanStatus?

  /// The size of its prompts and answers.
  var contentBytes: Int {
    Self.contentAttributes.reduce(0) { total, name in
      guard case .string(let text)? = attributes[name]?.toSpanAttribute() else { return total }
      return total + text.utf8.count
    }
  }
}
