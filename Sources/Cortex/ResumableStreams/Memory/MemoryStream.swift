import NIOCore

/// The encrypted events (entries) of one streamed response in memory, and its readers' progress.
///
/// An entry's *cost* is its size in bytes, including bookkeeping. It is *pinned*, and so evicted
/// last, while a connected reader has yet to receive it.
struct MemoryStream {
  /// The bytes charged for an empty stream.
  static let overhead = 512

  private struct StoredEntry {
    let entry: SealedEntry
    /// The total cost of all earlier entries, including evicted ones.
    let start: Int
  }

  let owner: OwnerTag
  private var storedEntries = CircularBuffer<StoredEntry>()
  /// The number of the oldest entry that is kept, or of the next one.
  private(set) var first: UInt32 = 1
  /// The total cost of all entries, including evicted ones.
  private var end = 0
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
  var next: UInt32 { first + UInt32(storedEntries.count) }
  private var bytes: Int { end - (storedEntries.first?.start ?? end) }
  var cost: Int { Self.overhead + bytes }
  var unpinnedBytes: Int { bytes - pinnedBytes }
  var hasReaders: Bool { !readerPositions.isEmpty }
  var entries: [SealedEntry] { storedEntries.map(\.entry) }

  // MARK: Writing

  /// Appends an entry and evicts the oldest ones beyond the per-stream limits.
  mutating func append(_ entry: SealedEntry, _ limits: BufferLimits) {
    guard isOpen, entry.number >= next else { return }
    if entry.number > next {
      lostEvents += storedEntries.count + Int(entry.number - next)
      storedEntries.removeAll(keepingCapacity: false)
      first = entry.number
    }
    storedEntries.append(StoredEntry(entry: entry, start: end))
    end += entry.cost
    while cost > limits.streamBytes || storedEntries.count > limits.streamEvents,
      !storedEntries.isEmpty
    {
      dropFirst()
    }
    updatePinnedBytes()
  }

  // MARK: Eviction

  private mutating func dropFirst() {
    guard storedEntries.popFirst() != nil else { return }
    first += 1
    lostEvents += 1
  }

  /// Evicts the oldest unpinned entries until `bytes` are freed.
  mutating func evictUnpinned(_ bytes: Int) {
    let target = max(self.bytes - bytes, pinnedBytes)
    while self.bytes > target { dropFirst() }
  }

  /// Evicts the oldest entry. A reader that had not received it no longer pins anything.
  mutating func evictFirst() {
    dropFirst()
    updatePinnedBytes()
  }

  // MARK: Reading

  /// Returns a page of entries after `position`, which must be at least `first - 1`.
  func page(after position: UInt32, _ limits: BufferLimits) -> [SealedEntry] {
    var entries: [SealedEntry] = []
    var bytes = 0
    for entry in storedEntries.dropFirst(Int(position + 1 - first)).lazy.map(\.entry) {
      bytes += entry.bytes.count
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
    // A reader that missed an entry cannot continue.
    let position = readerPositions.values.lazy.filter { [first] in $0 + 1 >= first }.min()
    guard let position, position + 1 < next else { return pinnedBytes = 0 }
    let oldest = storedEntries.index(storedEntries.startIndex, offsetBy: Int(position + 1 - first))
    pinnedBytes = end - storedEntries[oldest].start
  }
}
