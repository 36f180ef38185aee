/// Validates one string of a JSON text and finds its end (RFC 8259, section 7).
struct JSONStringScanner {
  private let bytes: UnsafeBufferPointer<UInt8>
  private let contentsStart: Int
  /// After ``scan()``, the position after the closing quote.
  private(set) var position: Int
  private(set) var isEscaped = false
  private(set) var hasUnpairedSurrogate = false
  /// False if the string may contain other bytes than ASCII.
  private var isASCII = true
  /// Where the second escape of the latest surrogate pair starts.
  private var trailSurrogate = 0

  /// - Parameter position: The position after the opening quote.
  init(_ bytes: UnsafeBufferPointer<UInt8>, at position: Int) {
    self.bytes = bytes
    self.position = position
    contentsStart = position
  }

  mutating func scan() throws(JSONError) {
    skipPlainASCII()
    if position == bytes.count || bytes[position] != UInt8(ascii: "\"") { try scanRest() }
    position += 1
  }

  /// Skips whole keys, IDs and base64, which need no further checks.
  private mutating func skipPlainASCII() {
    // A local variable can stay in a register; a stored property cannot.
    var position = position
    defer { self.position = position }
    while position + ByteVector.count <= bytes.count {
      let vector = ByteVector(bytes, at: position)
      let stops = vector.matches("\"") | vector.matches("\\") | vector.unprintable
      if stops.bits != 0 { return position += stops.firstIndex }
      position += ByteVector.count
    }
  }

  /// Moves to the closing quote.
  private mutating func scanRest() throws(JSONError) {
    let start = position
    try skipBlocks()
    while true {
      guard position < bytes.count else { throw JSONError(.unexpectedEnd, at: position) }
      let byte = bytes[position]
      if byte == UInt8(ascii: "\"") { break }
      if byte < 0x20 { throw JSONError(.controlCharacter, at: position) }
      if byte >= 0x80 { isASCII = false }
      position += byte == UInt8(ascii: "\\") ? try scanEscape(at: position) : 1
    }
    guard isASCII || UTF8Validator.isValid(bytes, in: start..<position) else {
      throw JSONError(.invalidUTF8, at: contentsStart)
    }
  }

  /// Moves to the closing quote or a control character, or until less than a block is left.
  private mutating func skipBlocks() throws(JSONError) {
    var start = position
    var isInEscape = false
    while start + JSONStringBlock.count <= bytes.count {
      let block = JSONStringBlock(bytes, at: start, startsInEscape: isInEscape)
      var terminators = block.closingQuotes
      if !block.isPrintableASCII {
        terminators |= block.controlCharacters
        isASCII = false
      }
      let contents = (terminators &- 1) & ~terminators
      if block.escaped & contents != 0 { isEscaped = true }
      var unchecked = block.uncheckedEscapes & contents
      while unchecked != 0 {
        _ = try scanEscape(at: start + unchecked.trailingZeroBitCount - 1)
        unchecked &= unchecked - 1
      }
      if terminators != 0 { return position = start + terminators.trailingZeroBitCount }
      start += JSONStringBlock.count
      isInEscape = block.endsInEscape
    }
    position = isInEscape ? start - 1 : start
  }

  /// Returns the length of the escape whose backslash is at `start`.
  private mutating func scanEscape(at start: Int) throws(JSONError) -> Int {
    isEscaped = true
    guard start + 1 < bytes.count else { throw JSONError(.unexpectedEnd, at: start) }
    guard bytes[start + 1] == UInt8(ascii: "u") else {
      if JSONEscapes.byte(for: bytes[start + 1]) != nil { return 2 }
      throw JSONError(.invalidEscape, at: start)
    }
    guard start + 6 <= bytes.count else { throw JSONError(.unexpectedEnd, at: start) }
    guard let unit = JSONEscapes.codeUnit(in: bytes, at: start) else {
      throw JSONError(.invalidEscape, at: start)
    }
    if JSONEscapes.trailSurrogate(after: unit, in: bytes, at: start + 6) != nil {
      trailSurrogate = start + 6
    } else if UTF16.isSurrogate(unit), start != trailSurrogate {
      hasUnpairedSurrogate = true
    }
    return 6
  }
}
