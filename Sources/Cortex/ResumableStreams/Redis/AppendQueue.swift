import Core
import NIOCore

/// The entries of one stream that Redis has not confirmed, and when to send them.
///
/// A value without I/O. One batch is under way at a time, so that order needs no other care; while
/// it is, entries gather for the next. A batch that fails is sent again: the script knows what is
/// there already.
struct AppendQueue {
  struct Configuration: Sendable {
    /// What may wait; beyond it the oldest entries are given up.
    var maximumBytes: Int
    /// A batch is sent at once when so much waits, and has no more.
    var batchBytes: Int
    var batchEntries: Int
    /// How long entries gather while nobody reads them from the store.
    var delay: Duration
    /// How long there is at least between two batches while somebody does.
    var activeReaderDelay: Duration
    /// Someone who has looked within this time reads.
    var readerTimeout: Duration
    /// How often to say that the writer lives.
    var heartbeatInterval: Duration
    /// How long to try to store the rest of a stream that has ended.
    var retryTimeout: Duration
  }

  struct Batch: Sendable {
    /// The number of the first entry, or of the next one if there is none.
    let first: UInt32
    let entries: [SealedEntry]
    /// Nothing follows.
    let isLast: Bool
  }

  enum Decision: Sendable {
    case send(Batch)
    /// There is something to send, but not yet.
    case later
    /// Nothing to send, until something is appended or the writer has to show that it lives.
    case nothing
  }

  private let configuration: Configuration
  private var entries = CircularBuffer<SealedEntry>()
  private(set) var bytes = 0
  private(set) var lostEvents = 0
  /// The last entry that the store has.
  private(set) var stored: UInt32 = 0
  private(set) var isDone = false
  private var next: UInt32 = 1
  private var finishedAt: Duration?
  private var isSending = false
  private var hasBegun = false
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

  /// Whether there is no batch to wait for: the last one is stored, or did not reach the store.
  var isSettled: Bool { isDone || retryAt != nil }

  /// How long the oldest entry has been waiting.
  func lag(at now: Duration) -> Duration {
    entries.isEmpty ? .zero : now - (waitingSince ?? now)
  }

  mutating func append(_ entry: SealedEntry, at now: Duration) {
    guard !isDone, finishedAt == nil, entry.number >= next else { return }
    if entry.number > next {
      lostEvents += Int(entry.number - next)
      dropAll()
    }
    next = entry.number + 1
    entries.append(entry)
    bytes += entry.cost
    if waitingSince == nil { waitingSince = now }
    while bytes > configuration.maximumBytes, let oldest = entries.popFirst() {
      bytes -= oldest.cost
      lostEvents += 1
    }
  }

  /// Forgets everything that waits.
  mutating func dropAll() {
    lostEvents += entries.count
    entries.removeAll(keepingCapacity: false)
    bytes = 0
    waitingSince = nil
  }

  mutating func finish(at now: Duration) {
    if finishedAt == nil { finishedAt = now }
  }

  /// Makes a batch due even without entries, for what its answer says of readers: as soon as entries
  /// would be while somebody reads, and else about once a second.
  mutating func requestReaderStatus(at now: Duration) {
    guard !isDone, waitingSince == nil, hasActiveReader || now - sentAt >= .seconds(1) else { return }
    waitingSince = now
  }

  // MARK: Sending

  /// When to ask for a batch; nil if nothing has to be sent before something else happens.
  var due: Duration? {
    if isDone || isSending { return nil }
    if let retryAt { return retryAt }
    if !hasBegun || finishedAt != nil || bytes >= configuration.batchBytes { return .zero }
    if let waitingSince {
      return hasActiveReader ? sentAt + configuration.activeReaderDelay : waitingSince + configuration.delay
    }
    return sentAt + configuration.heartbeatInterval
  }

  /// What to do now. The fate of a batch is told by ``confirm(_:readerIdleTime:at:)`` or ``fail(at:)``.
  ///
  /// - Parameter hasRoom: whether a batch may be sent.
  mutating func take(at now: Duration, canSend: Bool = true) -> Decision {
    guard let due else { return .nothing }
    guard due <= now else {
      let isIdle = hasBegun && retryAt == nil && entries.isEmpty && finishedAt == nil
      return isIdle ? .nothing : .later
    }
    return canSend ? .send(nextBatch(at: now)) : .later
  }

  private mutating func nextBatch(at now: Duration) -> Batch {
    isSending = true
    sentAt = now
    var batch: [SealedEntry] = []
    var length = 0
    for entry in entries {
      length += entry.cost
      if !batch.isEmpty, length > configuration.batchBytes || batch.count == configuration.batchEntries { break }
      batch.append(entry)
    }
    return Batch(
      first: batch.first?.number ?? next, entries: batch,
      isLast: finishedAt != nil && batch.count == entries.count)
  }

  /// The store has the batch.
  ///
  /// - Parameter silence: how long ago somebody read from the store; nil if nobody ever has.
  mutating func confirm(_ batch: Batch, readerIdleTime: Duration?, at now: Duration) {
    isSending = false
    hasBegun = true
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

  /// The store could not be asked, or has not answered.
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
