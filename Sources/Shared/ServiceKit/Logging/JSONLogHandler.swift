import Core
package import Logging

/// Writes each log event as one line of JSON.
///
/// A line looks like
/// `{"time":"2026-11-21T09:00:00.123Z","level":"info","message":"…","logger":"…"}`. Metadata
/// follows in the same object, sorted by key, and reserved keys get the prefix `metadata_`. Lines
/// are truncated to 16 KiB and then contain `"truncated":true`.
package struct JSONLogHandler: LogHandler {
  package var metadata: Logger.Metadata = [:]
  package var metadataProvider: Logger.MetadataProvider?
  package var logLevel: Logger.Level

  private let label: String
  private let sink: LogSink

  package init(
    label: String, level: Logger.Level = .info, sink: LogSink = .standardError,
    metadataProvider: Logger.MetadataProvider? = nil
  ) {
    self.label = label
    self.logLevel = level
    self.sink = sink
    self.metadataProvider = metadataProvider
  }

  /// Makes this the handler of all loggers. Call it once, before the first logger is created.
  ///
  /// - Parameter metadataProvider: Adds metadata to every line, such as the current trace.
  package static func bootstrap(
    level: Logger.Level, sink: LogSink = .standardError,
    metadataProvider: Logger.MetadataProvider? = nil
  ) {
    LoggingSystem.bootstrap(
      { label, provider in
        JSONLogHandler(label: label, level: level, sink: sink, metadataProvider: provider)
      }, metadataProvider: metadataProvider)
  }

  package func log(event: LogEvent) {
    sink.write(
      LogLine.encode(
        event, label: label, metadata: merged(with: event.metadata),
        time: RFC3339Timestamp.text(unixMilliseconds: SystemTime().unixMilliseconds)))
  }

  package subscript(metadataKey key: String) -> Logger.Metadata.Value? {
    get { metadata[key] }
    set { metadata[key] = newValue }
  }

  /// The event's metadata wins over the provider's, and that over the logger's.
  private func merged(with event: Logger.Metadata?) -> Logger.Metadata {
    var result = metadata
    if let provided = metadataProvider?.get(), !provided.isEmpty {
      result.merge(provided) { _, new in new }
    }
    guard let event, !event.isEmpty else { return result }
    if result.isEmpty { return event }
    result.merge(event) { _, new in new }
    return result
  }
}
