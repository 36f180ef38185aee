/// Consecutive entries of one stream, compressed in memory.
///
/// The events of a response mostly differ in a few bytes. So each is stored without the prefix and
/// suffix that it shares with the one before (front coding), in blocks that decode independently.
struct EntryLog {
  private struct Record {
    let kind: Entry.Kind
    let sharedPrefix: UInt16
    let sharedSuffix: UInt16
    let ownBytes: UInt32

    var cost: Int { Int(sharedPrefix) + Int(ownBytes) + Int(sharedSuffix) + Entry.overhead }
  }

  private struct Block {
    /// The number of its first entry.
    let first: UInt32
    /// The total cost of all earlier entries, including removed ones.
    let start: Int
    var records: [Record] = []
    var bytes: [UInt8] = []

    var next: UInt32 { first + UInt32(records.count) }
    /// The limits bound the work of a read, and the memory of entries that are already removed.
    var isFull: Bool { records.count >= 64 || bytes.count >= 4096 }

    func decoded() -> [Entry] {
      var previous: [UInt8] = []
      var rest = bytes[...]
      return zip(first..., records).map { number, record in
        let own = rest.prefix(Int(record.ownBytes))
        rest = rest.dropFirst(own.count)
        previous.replaceSubrange(
          Int(record.sharedPrefix)..<previous.count - Int(record.sharedSuffix), with: own)
        return Entry(number: number, kind: record.kind, payload: previous)
      }
    }
  }

  private var blocks: [Block] = []
  /// The last payload, while its block is not full.
  private var previous: [UInt8] = []
  /// The total cost of the removed entries, and of all entries.
  private var (start, end) = (0, 0)
  /// The number of the oldest entry, or of the next one if there is none.
  private(set) var first: UInt32
  private(set) var next: UInt32

  init(startingAt number: UInt32) { (first, next) = (number, number) }

  var count: Int { Int(next - first) }
  /// The sum of ``Entry/cost``, which does not depend on the compression.
  var cost: Int { end - start }

  /// Appends the entry whose number is ``next``.
  mutating func append(_ entry: Entry) {
    if blocks.last?.isFull != false { blocks.append(Block(first: next, start: end)) }
    let (prefix, suffix) = Self.sharedLengths(previous.span, entry.payload.span)
    let own = entry.payload[prefix..<entry.payload.count - suffix]
    let last = blocks.count - 1
    blocks[last].bytes += own
    blocks[last].records.append(
      Record(
        kind: entry.kind, sharedPrefix: UInt16(prefix), sharedSuffix: UInt16(suffix),
        ownBytes: UInt32(own.count)))
    previous = blocks[last].isFull ? [] : entry.payload
    next += 1
    end += entry.cost
  }

  /// Returns the lengths of the common prefix and suffix, which do not overlap.
  private static func sharedLengths(_ old: Span<UInt8>, _ new: Span<UInt8>) -> (Int, Int) {
    let limit = min(old.count, new.count, Int(UInt16.max))
    var (prefix, suffix) = (0, 0)
    func wordsMatch(_ oldOffset: Int, _ newOffset: Int) -> Bool {
      old.bytes.unsafeLoadUnaligned(fromByteOffset: oldOffset, as: UInt64.self)
        == new.bytes.unsafeLoadUnaligned(fromByteOffset: newOffset, as: UInt64.self)
    }
    while prefix + 8 <= limit, wordsMatch(prefix, prefix) { prefix += 8 }
    while prefix < limit, old[prefix] == new[prefix] { prefix += 1 }
    while prefix + suffix + 8 <= limit, wordsMatch(old.count - suffix - 8, new.count - suffix - 8) {
      suffix += 8
    }
    while prefix + suffix < limit, old[old.count - 1 - suffix] == new[new.count - 1 - suffix] {
      suffix += 1
    }
    return (prefix, suffix)
  }

  /// Removes the oldest entry, which must exist.
  mutating func removeFirst() {
    start += blocks[0].records[Int(first - blocks[0].first)].cost
    first += 1
    if first == blocks[0].next { blocks.removeFirst() }
    if blocks.isEmpty { previous = [] }
  }

  /// Returns the cost of the entries after `position`, which must be at least `first - 1`.
  func cost(after position: UInt32) -> Int {
    guard let block = blocks(after: position).first else { return 0 }
    let before = block.records.prefix(Int(position + 1 - block.first))
    return end - before.reduce(block.start) { $0 + $1.cost }
  }

  /// Returns the entries after `position`, which must be at least `first - 1`. They are decoded on
  /// demand.
  func entries(after position: UInt32) -> some Sequence<Entry> {
    blocks(after: position).lazy.flatMap { $0.decoded() }.filter { $0.number > position }
  }

  private func blocks(after position: UInt32) -> ArraySlice<Block> {
    // Most readers are near the end.
    blocks[(blocks.lastIndex { $0.next <= position + 1 }.map { $0 + 1 } ?? 0)...]
  }
}
