import Tracing

/// The data of a trace span that is exported to the OpenTelemetry collector.
struct SpanRecord: Sendable {
  /// The limit on a span's attributes and events (the specification's default). The excess
  /// is only counted.
  static let maximumItems = 128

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
}
