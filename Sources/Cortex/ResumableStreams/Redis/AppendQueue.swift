import Core
import NIOCore

/// Batches the events (entries) of one streamed response until Redis has stored them.
///
/// One batch is in flight at a time, which preserves order. A failed batch is retried; the append
/// script is idempotent.
struct AppendQueue {
  struct Configuration: Sendable {
    /// The queue's size limit. The oldest entries are dropped beyond it.
    var maximumBytes: Int
    /// The size limit of a batch. A full batch is sent immediately.
    var batchBytes: Int
    var batchEntries: Int
    /// The batching delay while the stream has no active reader.
    var delay: Duration
    /// The minimum interval between batches while it has one.
    var activeReaderDelay: Duration
    /// How long a reader counts as active after a read.
    var readerTimeout: Duration
    /// How often to renew the lease that tells readers (resuming clients) that the writer is alive.
    var heartbeatInterval: Duration
    /// How long to retry after the stream has finished.
    var retryTimeout: Duration
  }

  /// Consecutive entries that are sent in one command.
  struct Batch: Sendable {
    /// The number of the first entry, or of the next one if there is none.
    let first: UInt32
    let entries: [Entry]
    let isLast: Bool
  }

  enum Decision: Sendable {
    case send(Batch)
    /// There is something to send, but not yet.
    case later
    /// Nothing to send until the next append or heartbeat.
    case nothing
  }

  private let configuration: Configuration
  private var entries = CircularBuffer<Entry>()
  private(set) var bytes = 0
  private(set) var lostEvents = 0
  /// The number of the last entry that Redis has confirmed.
  private(set) var stored: UInt32 = 0
  private(set) var isDone = false
  private var next: UInt32 = 1
  private var finishedAt: Duration?
  private var isSending = false
  /// Whether Redis has confirmed a first batch, which creates the stream.
  private var isCreated = false
  private var waitingSince: Duration?
  private var retryAt: Duration?
  private var backoff = Backoff(.milliseconds(100) ... .milliseconds(1600))
  private var sentAt: Duration
  private(set) var readAt: Duration
  private var hasActiveReader = false

  init(configuration: Configuration, now: Duration) {
    self.configuration = configuration
    sentAt = now
    readAt = now
  }

  /// Whether the stream is fully stored or the latest attempt failed.
  var isSettled: Bool { isDone || retryAt != nil }

  /// How long the oldest entry has been waiting.
  func lag(at now: Duration) -> Duration {
    entries.isEmpty ? .zero : now - (waitingSince ?? now)
  }

  mutating func append(_ entry: Entry, at now: Duration) {
    guard !isDone, finishedAt == nil, entry.number >= next else { return }
    if entry.number > next {
      lostEvents += Int(entry.number - next)
      dropAll()
    }
    next = entry.number + 1
    // A reader that has the end marker must find the stream ended, so they share a batch.
    if entry.kind != .event { finishedAt = now }
    entries.append(entry)
    bytes += entry.cost
    if waitingSince == nil { waitingSince = now }
    while bytes > configuration.maximumBytes, let oldest = entries.popFirst() {
      bytes -= oldest.cost
      lostEvents += 1
    }
  }

  /// Drops all queued entries and counts them as lost.
  mutating func dropAll() {
    lostEvents += entries.count
    entries.removeAll(keepingCapacity: false)
    bytes = 0
    waitingSince = nil
  }

  mutating func finish(at now: Duration) {
    if finishedAt == nil { finishedAt = now }
  }

  /// Schedules a batch, even an empty one, because its reply reports on readers. Without an active
  /// reader, this happens about once a second.
  mutating func requestReaderStatus(at now: Duration) {
    guard !isDone, waitingSince == nil, hasActiveReader || now - sentAt >= .seconds(1) else {
      return
    }
    waitingSince = now
  }

  // MARK: Sending

  /// When the next batch is due; nil if one is in flight or the stream is done.
  ///
  /// - Parameter minimumDelay: Extends ``Configuration/delay``.
  func due(minimumDelay: Duration = .zero) -> Duration? {
    if isDone || isSending { return nil }
    if let retryAt { return retryAt }
    if !isCreated || finishedAt != nil || bytes >= configuration.batchBytes { return .zero }
    if let waitingSince {
      return hasActiveReader
        ? sentAt + configuration.activeReaderDelay
        : waitingSince + max(configuration.delay, minimumDelay)
    }
    return sentAt + configuration.heartbeatInterval
  }

  /// Returns the next action. Report a batch's outcome with `confirm` or `fail`.
  mutating func take(at now: Duration, canSend: Bool = true, minimumDelay: Duration = .zero)
    -> Decision
  {
    guard let due = due(minimumDelay: minimumDelay) else { return .nothing }
    guard due <= now else {
      let isIdle = isCreated && retryAt == nil && entries.isEmpty && finishedAt == nil
      return isIdle ? .nothing : .later
    }
    return canSend ? .send(nextBatch(at: now)) : .later
  }

  private mutating func nextBatch(at now: Duration) -> Batch {
    isSending = true
    sentAt = now
    var batch: [Entry] = []
    var length = 0
    for entry in entries {
      length += entry.cost
      if !batch.isEmpty,
        length > configuration.batchBytes || batch.count == configuration.batchEntries
      {
        break
      }
      batch.append(entry)
    }
    return Batch(
      first: batch.first?.number ?? next, entries: batch,
      isLast: finishedAt != nil && batch.count == entries.count)
  }

  /// Records that Redis stored `batch`.
  ///
  /// - Parameter readerIdleTime: The time since the last read; nil if there was none.
  mutating func confirm(_ batch: Batch, readerIdleTime: Duration?, at now: Duration) {
    isSending = false
    isCreated = true
    backoff.reset()
    retryAt = nil
    hasActiveReader = readerIdleTime.map { $0 < configuration.readerTimeout } ?? false
    if let readerIdleTime { readAt = max(readAt, now - readerIdleTime) }
    if let last = batch.entries.last { stored = last.number }
    while let oldest = entries.first, oldest.number <= stored {
      entries.removeFirst()
      bytes -= oldest.cost
    }
    waitingSince = entries.isEmpty ? nil : now
    isDone = batch.isLast
  }

  /// Records a failed or timed-out batch and schedules a retry.
  mutating func fail(at now: Duration) {
    isSending = false
    if let finishedAt, now - finishedAt >= configuration.retryTimeout {
      dropAll()
      isDone = true
      return
    }
    retryAt = now + backoff.next()
  }
}
