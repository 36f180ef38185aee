/// Fast hashes of metric names, labels and series, for finding duplicate series in scrape
/// responses. Input is read as 64-bit words. The hashes are not collision-resistant, so
/// ``SeriesTable`` confirms every match.
enum SeriesHash {
  /// Random per process. Names and values use different seeds, so `{a="b"}` and `{b="a"}` differ.
  static let seeds = (
    name: UInt64.random(in: .min ... .max), value: UInt64.random(in: .min ... .max)
  )

  /// Mixes eight bytes into the hash. The multiplier is 2^64 divided by the golden ratio.
  static func fold(_ hash: UInt64, _ word: UInt64) -> UInt64 {
    let (high, low) = (hash ^ word).multipliedFullWidth(by: 0x9E37_79B9_7F4A_7C15)
    return high ^ low
  }

  /// Hashes `count` bytes, which must be followed by ``ByteWords/padding`` readable bytes.
  @inline(__always)
  static func name(_ bytes: UnsafePointer<UInt8>, count: Int, seed: UInt64) -> UInt64 {
    var hash = seed
    var offset = 0
    while offset &+ 8 <= count {
      hash = fold(hash, ByteWords.load(bytes + offset))
      offset &+= 8
    }
    return end(hash, ByteWords.load(bytes + offset), of: count, tailLength: count &- offset)
  }

  /// Finishes the hash of `count` bytes. The last `rest` bytes, fewer than 8, are in `word`.
  static func end(_ hash: UInt64, _ word: UInt64, of count: Int, tailLength rest: Int) -> UInt64 {
    fold(hash &+ UInt64(truncatingIfNeeded: count), ByteWords.prefix(word, rest))
  }

  static func name(_ text: String, seed: UInt64) -> UInt64 {
    var text = text
    return text.withUTF8 { bytes in
      withUnsafeTemporaryAllocation(of: UInt8.self, capacity: bytes.count + ByteWords.padding) {
        padded in
        padded[padded.initialize(fromContentsOf: bytes)...].initialize(repeating: 0)
        return padded.baseAddress.map { name($0, count: bytes.count, seed: seed) } ?? seed
      }
    }
  }

  static func series(name: UInt64, labels: UInt64) -> UInt32 {
    let hash = fold(name, labels)
    return UInt32(truncatingIfNeeded: hash ^ (hash >> 32))
  }
}
