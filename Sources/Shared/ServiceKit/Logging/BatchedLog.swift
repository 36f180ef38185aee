import Core
package import Logging
package import NIOCore
import Synchronization

/// Writes the lines of an access log in batches, in the format of ``JSONLogHandler``.
///
/// Encoding and writing many lines in a row costs a fraction of doing so after each request. A line
/// waits for at most 20 ms, and keeps the time at which it was logged.
///
/// ```swift
/// let log = BatchedLog("request", like: logger)
/// log.add(.info, on: eventLoop) { [status] line in line.add("status", String(status)) }
/// log.flush()  // Before the process exits.
/// ```
package final class BatchedLog: Sendable {
  private struct Entry {
    let level: Logger.Level
    let unixMilliseconds: Int
    let metadata: Logger.Metadata?
    let fields: @Sendable (inout LogLine) -> Void
  }

  private static let maximumDelay = TimeAmount.milliseconds(20)
  /// A batch must be a small part of what a pipe holds, because a full pipe drops lines.
  private static let maximumEntries = 32
  /// Leaves room for `lines_dropped` in one atomic write.
  private static let maximumWriteBytes = NonBlockingLineWriter.atomicBytes - 64

  private let message: String
  private let logger: Logger
  private let sink: LogSink
  private let state = Mutex((entries: [Entry](), hasTimer: false))

  /// - Parameters:
  ///   - message: That of every line.
  ///   - logger: Provides the label, the level and the metadata provider.
  ///   - sink: Gets the lines.
  package init(_ message: String, like logger: Logger, sink: LogSink = .standardError) {
    self.message = message
    self.logger = logger
    self.sink = sink
  }

  /// Queues a line, unless its level is disabled.
  ///
  /// - Parameters:
  ///   - level: The line's level.
  ///   - eventLoop: Writes the batch, if that does not fill up in time.
  ///   - fields: Is called later, on any thread.
  package func add(
    _ level: Logger.Level, on eventLoop: any EventLoop,
    fields: @escaping @Sendable (inout LogLine) -> Void
  ) {
    guard level >= logger.logLevel else { return }
    let entry = Entry(
      level: level, unixMilliseconds: SystemTime().unixMilliseconds,
      metadata: logger.metadataProvider?.get(), fields: fields)
    let (count, hasTimer) = state.withLock { state in
      state.entries.append(entry)
      return (state.entries.count, exchange(&state.hasTimer, with: true))
    }
    if count >= Self.maximumEntries { flush() }
    guard !hasTimer else { return }
    eventLoop.scheduleTask(in: Self.maximumDelay) { [self] in
      state.withLock { $0.hasTimer = false }
      flush()
    }
  }

  /// Writes the lines that wait.
  package func flush() {
    var batch: [UInt8] = []
    for entry in state.withLock({ exchange(&$0.entries, with: []) }) {
      let time = RFC3339Timestamp.text(unixMilliseconds: entry.unixMilliseconds)
      var line = LogLine(entry.level, message, label: logger.label, time: time)
      entry.fields(&line)
      if let metadata = entry.metadata, !metadata.isEmpty { line.add(metadata) }
      let bytes = line.finish()
      if !batch.isEmpty, batch.count + bytes.count > Self.maximumWriteBytes {
        sink.write(batch)
        batch.removeAll(keepingCapacity: true)
      }
      batch += bytes
    }
    if !batch.isEmpty { sink.write(batch) }
  }
}
