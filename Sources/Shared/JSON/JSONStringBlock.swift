/// Sixty-four bytes inside a JSON string, classified with one bit for each byte.
///
/// Source code has an escape every few bytes, and a branch for each would mostly be mispredicted.
/// Bit masks need none. The method is that of simdjson (Langdale and Lemire, "Parsing Gigabytes of
/// JSON per Second", section 3.1.1, https://arxiv.org/abs/1902.08318).
///
/// Without the forced inlining, a completion with a 200 KB prompt takes 7 % more instructions.
struct JSONStringBlock {
  static let count = 64

  private let vectors: (ByteVector, ByteVector, ByteVector, ByteVector)
  private let backslashes: UInt64
  private let quotes: UInt64
  /// The bytes that follow the backslash of an escape.
  let escaped: UInt64
  /// Whether the last byte is the backslash of an escape.
  let endsInEscape: Bool

  /// - Parameter startsInEscape: The `endsInEscape` of the previous block.
  /// - Precondition: `text` has 64 bytes from `position` on.
  @inline(always)
  init(_ text: UnsafeBufferPointer<UInt8>, at position: Int, startsInEscape: Bool) {
    vectors = (
      ByteVector(text, at: position), ByteVector(text, at: position &+ 16),
      ByteVector(text, at: position &+ 32), ByteVector(text, at: position &+ 48)
    )
    let carried: UInt64 = startsInEscape ? 1 : 0
    backslashes = Self.bits(of: vectors) { $0.matches("\\") }
    quotes = Self.bits(of: vectors) { $0.matches("\"") }
    // In a run of backslashes, every second one starts an escape. The subtraction borrows through
    // each run. It marks those backslashes, and the byte after the run if that is escaped.
    let oddBits: UInt64 = 0xAAAA_AAAA_AAAA_AAAA
    let runs = backslashes & ~carried
    let marks = ((runs << 1 | oddBits) &- runs) ^ oddBits
    escaped = marks ^ (backslashes | carried)
    endsInEscape = (marks & backslashes) >> 63 == 1
  }

  /// The unescaped quotes.
  var closingQuotes: UInt64 { quotes & ~escaped }

  /// Whether the block has neither control characters nor other bytes than ASCII.
  var isPrintableASCII: Bool {
    let first = vectors.0.unprintable | vectors.1.unprintable
    return (first | vectors.2.unprintable | vectors.3.unprintable).bits == 0
  }

  /// The control characters, except those after a backslash, which are invalid escapes.
  var controlCharacters: UInt64 { bits { $0.controlCharacters } & ~escaped }

  /// Those of `escaped` that have to be checked one by one: invalid and rare escapes, those that
  /// may be surrogates, and those that continue in the next block.
  @inline(always)
  var uncheckedEscapes: UInt64 {
    let common = quotes | backslashes | bits { $0.matches("n") | $0.matches("t") }
    let others = escaped & ~common
    if others == 0 { return 0 }
    let digits = bits { $0.hexDigits }
    let firstDigits = digits & ~bits { $0.matches("d") | $0.matches("D") }
    let beforeDigits = firstDigits >> 1 & digits >> 2 & digits >> 3 & digits >> 4
    let codeUnits = bits { $0.matches("u") } & beforeDigits
    return others & ~(codeUnits | bits { $0.matches("r") })
  }

  private func bits(where test: (ByteVector) -> ByteVector.Matches) -> UInt64 {
    Self.bits(of: vectors, where: test)
  }

  private static func bits(
    of vectors: (ByteVector, ByteVector, ByteVector, ByteVector),
    where test: (ByteVector) -> ByteVector.Matches
  ) -> UInt64 {
    let low = test(vectors.0).bits | test(vectors.1).bits << 16
    let high = test(vectors.2).bits | test(vectors.3).bits << 16
    return low | high << 32
  }
}
