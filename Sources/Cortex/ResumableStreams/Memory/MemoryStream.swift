/// The events (entries) of one streamed response in memory, and its readers' progress.
///
/// An entry's *cost* is its size in bytes, including bookkeeping. It is *pinned*, and so evicted
/// last, while a connected reader has yet to receive it.
struct MemoryStream {
  /// The bytes charged for an empty stream.
  static let overhead = 512

  let owner: OwnerTag
  private var log = EntryLog(startingAt: 1)
  /// The last entry that each connected reader has received, by reader ID.
  private var readerPositions: [UInt64: UInt32] = [:]
  /// The cost of the entries that a connected reader has not received yet.
  private(set) var pinnedBytes = 0
  private(set) var lostEvents = 0
  /// When a finished stream expires; nil while it is open.
  var expiry: Duration?
  /// The time of the last read, or of creation.
  var readAt: Duration
  /// The position of the last read.
  var readPosition: UInt32 = 0

  init(owner: OwnerTag, at now: Duration) {
    self.owner = owner
    readAt = now
  }

  var isOpen: Bool { expiry == nil }
  /// The number of the oldest entry that is kept, or of the next one.
  var first: UInt32 { log.first }
  var next: UInt32 { log.next }
  var cost: Int { Self.overhead + log.cost }
  var unpinnedBytes: Int { log.cost - pinnedBytes }
  var hasReaders: Bool { !readerPositions.isEmpty }
  var entries: [Entry] { Array(log.entries(after: first - 1)) }

  // MARK: Writing

  /// Appends an entry and evicts the oldest ones beyond the per-stream limits.
  mutating func append(_ entry: Entry, _ limits: BufferLimits) {
    guard isOpen, entry.number >= next else { return }
    if entry.number > next {
      lostEvents += log.count + Int(entry.number - next)
      log = EntryLog(startingAt: entry.number)
    }
    log.append(entry)
    while cost > limits.streamBytes || log.count > limits.streamEvents, log.count > 0 {
      dropFirst()
    }
    updatePinnedBytes()
  }

  // MARK: Eviction

  private mutating func dropFirst() {
    guard log.count > 0 else { return }
    log.removeFirst()
    lostEvents += 1
  }

  /// Evicts the oldest unpinned entries until `bytes` are freed.
  mutating func evictUnpinned(_ bytes: Int) {
    let target = max(log.cost - bytes, pinnedBytes)
    while log.cost > target { dropFirst() }
  }

  /// Evicts the oldest entry. A reader that had not received it no longer pins anything.
  mutating func evictFirst() {
    dropFirst()
    updatePinnedBytes()
  }

  // MARK: Reading

  /// Returns a page of entries after `position`, which must be at least `first - 1`.
  func page(after position: UInt32, _ limits: BufferLimits) -> [Entry] {
    var entries: [Entry] = []
    var bytes = 0
    for entry in log.entries(after: position) {
      bytes += entry.payload.count
      if !entries.isEmpty, bytes > limits.pageBytes || entries.count == limits.pageEvents { break }
      entries.append(entry)
    }
    return entries
  }

  /// Updates a reader's position, or removes the reader if `position` is nil.
  mutating func move(_ reader: UInt64, to position: UInt32?) {
    readerPositions[reader] = position
    updatePinnedBytes()
  }

  private mutating func updatePinnedBytes() {
    guard hasReaders else { return pinnedBytes = 0 }
    // A reader that missed an entry cannot continue.
    let position = readerPositions.values.lazy.filter { [first] in $0 + 1 >= first }.min()
    pinnedBytes = position.map(log.cost(after:)) ?? 0
  }
}
