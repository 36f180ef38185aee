/// An uppercase command name packed into integers, so that a lookup does not allocate.
struct CommandName: Hashable {
  /// In bytes. Longer names are treated as unknown commands.
  static let maximumLength = 24

  private let first: UInt64
  private let second: UInt64
  private let third: UInt64

  /// Reads the name at `range`, in any case. Returns nil if it is empty or too long.
  init?(_ bytes: Span<UInt8>, _ range: Range<Int>) {
    let count = range.count
    guard count > 0, count <= Self.maximumLength else { return nil }
    first = Self.word(bytes, range.lowerBound, range.upperBound)
    second = count > 8 ? Self.word(bytes, range.lowerBound + 8, range.upperBound) : 0
    third = count > 16 ? Self.word(bytes, range.lowerBound + 16, range.upperBound) : 0
  }

  init?(_ text: some StringProtocol) {
    let bytes = Array(text.utf8)
    self.init(bytes.span, 0..<bytes.count)
  }

  private static func word(_ bytes: Span<UInt8>, _ start: Int, _ end: Int) -> UInt64 {
    var word: UInt64 = 0
    for index in start..<min(end, start + 8) {
      let byte = bytes[index]
      let isLower = byte &- UInt8(ascii: "a") < 26
      word = word << 8 | UInt64(isLower ? byte & 0xDF : byte)
    }
    return word
  }

  func hash(into hasher: inout Hasher) { hasher.combine(first) }
}
