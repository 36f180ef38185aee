import NIOCore

/// One stream in memory, and who reads it.
struct MemoryStream {
  /// What a stream takes without entries.
  static let overhead = 512

  private struct Slot {
    let entry: SealedEntry
    /// What all entries before it have cost, also those that are forgotten.
    let start: Int
  }

  let owner: OwnerTag
  private var slots = CircularBuffer<Slot>()
  /// The number of the oldest entry that is kept, or of the next one.
  private(set) var first: UInt32 = 1
  /// What all entries have cost, also those that are forgotten.
  private var end = 0
  /// What the readers that are here have: everything up to a number.
  private var readerPositions: [UInt64: UInt32] = [:]
  /// What it costs to keep what some reader that is here has yet to get.
  private(set) var pinnedBytes = 0
  private(set) var lostEvents = 0
  /// When a finished stream goes; nil while it is written.
  var expiry: Duration?
  /// When there was last a reader, or when it began.
  var readAt: Duration
  /// Behind which entry that reader read.
  var readPosition: UInt32 = 0

  init(owner: OwnerTag, at now: Duration) {
    self.owner = owner
    readAt = now
  }

  var isOpen: Bool { expiry == nil }
  var next: UInt32 { first + UInt32(slots.count) }
  /// What its entries cost.
  private var bytes: Int { end - (slots.first?.start ?? end) }
  var cost: Int { Self.overhead + bytes }
  /// What nobody who is here would miss.
  var unpinnedBytes: Int { bytes - pinnedBytes }
  var hasReaders: Bool { !readerPositions.isEmpty }
  var entries: [SealedEntry] { slots.map(\.entry) }

  // MARK: Writing

  /// Takes an entry and forgets the oldest ones that are too many for one stream.
  mutating func append(_ entry: SealedEntry, _ limits: BufferLimits) {
    guard isOpen, entry.number >= next else { return }
    if entry.number > next {
      lostEvents += slots.count + Int(entry.number - next)
      slots.removeAll(keepingCapacity: false)
      first = entry.number
    }
    slots.append(Slot(entry: entry, start: end))
    end += entry.cost
    while cost > limits.streamBytes || slots.count > limits.streamEvents, !slots.isEmpty {
      dropFirst()
    }
    updatePinnedBytes()
  }

  // MARK: Forgetting

  private mutating func dropFirst() {
    guard slots.popFirst() != nil else { return }
    first += 1
    lostEvents += 1
  }

  /// Forgets the oldest entries until `bytes` are given back, but nothing that is needed.
  mutating func evictUnpinned(_ bytes: Int) {
    let target = max(self.bytes - bytes, pinnedBytes)
    while self.bytes > target { dropFirst() }
  }

  /// Forgets the oldest entry. Who needs it needs none of the others any more.
  mutating func evictFirst() {
    dropFirst()
    updatePinnedBytes()
  }

  // MARK: Reading

  /// Entries behind a position that is not before the first one.
  func page(after position: UInt32, _ limits: BufferLimits) -> [SealedEntry] {
    var entries: [SealedEntry] = []
    var bytes = 0
    for entry in slots.dropFirst(Int(position + 1 - first)).lazy.map(\.entry) {
      bytes += entry.bytes.count
      if !entries.isEmpty, bytes > limits.pageBytes || entries.count == limits.pageEvents { break }
      entries.append(entry)
    }
    return entries
  }

  /// A reader has everything up to a number; nil: it is not here any more.
  mutating func move(_ reader: UInt64, to position: UInt32?) {
    readerPositions[reader] = position
    updatePinnedBytes()
  }

  private mutating func updatePinnedBytes() {
    // Who has missed an entry gets no more.
    let position = readerPositions.values.lazy.filter { [first] in $0 + 1 >= first }.min()
    guard let position, position + 1 < next else { return pinnedBytes = 0 }
    let oldest = slots.index(slots.startIndex, offsetBy: Int(position + 1 - first))
    pinnedBytes = end - slots[oldest].start
  }
}
