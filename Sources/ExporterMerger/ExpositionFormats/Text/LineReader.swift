/// Splits a sample line that ``TextParser`` has validated, without copying it.
///
/// Call ``nextLabel()`` until it returns nil, then ``numbers()``. If ``beginExemplar()`` returns
/// true, do the same again for the exemplar.
struct LineReader {
  /// A name or a label value as it was written, without its quotes. The bytes are padded for
  /// ``ByteWords``.
  struct Token {
    let bytes: UnsafeBufferPointer<UInt8>
    var hasEscapes = false

    var text: String { TextEscapes.unescape(bytes) }
  }

  /// The metric name. If it is inside the braces, it is known only after the last label.
  private(set) var name = Token(bytes: UnsafeBufferPointer(start: nil, count: 0))

  private let bytes: UnsafePointer<UInt8>
  private let end: Int
  /// Whether the line has neither extra whitespace nor quoted names.
  private let isPlain: Bool
  private var position: Int
  private var isInBraces = false

  /// Starts at the line that `record` locates in `bytes`, which are padded for ``ByteWords``.
  init(_ record: SampleRecord, in bytes: UnsafePointer<UInt8>) {
    self.bytes = bytes
    end = Int(record.end)
    isPlain = record.flags.isDisjoint(with: [.irregular, .quotedNames])
    position = Int(record.start)
    // In a plain line, the parser has recorded where the name ends.
    if isPlain { position += Int(record.labels) - 1 }
    while position < end, bytes[position].isNameByte { position &+= 1 }
    name = Token(bytes: slice(from: Int(record.start)))
    isInBraces = skip(UInt8(ascii: "{"))
  }

  /// Returns the next label, or nil after the last one.
  mutating func nextLabel() -> (name: Token, value: Token)? {
    guard isInBraces else { return nil }
    guard isPlain else { return nextGeneralLabel() }
    if bytes[position] == UInt8(ascii: "}") {
      position &+= 1
      isInBraces = false
      return nil
    }
    if bytes[position] == UInt8(ascii: ",") { position &+= 1 }
    let start = position
    position = ByteWords.firstIndex(of: UInt8(ascii: "="), in: bytes, from: start, end: end)
    let name = Token(bytes: slice(from: start))
    position &+= 2
    return (name, quoted())
  }

  private mutating func nextGeneralLabel() -> (name: Token, value: Token)? {
    while position < end {
      _ = skip(UInt8(ascii: ","))
      if skip(UInt8(ascii: "}")) { break }
      let name = skip(UInt8(ascii: "\"")) ? quoted() : plainName()
      if skip(UInt8(ascii: "=")), skip(UInt8(ascii: "\"")) { return (name, quoted()) }
      if name.bytes.isEmpty { break }
      self.name = name
    }
    isInBraces = false
    return nil
  }

  /// Copies the remaining labels.
  mutating func labels() -> [SeriesLabel] {
    var labels: [SeriesLabel] = []
    while let (name, value) = nextLabel() { labels.append(SeriesLabel(name.text, value.text)) }
    return labels
  }

  /// Returns the value and the timestamp that follow the labels.
  mutating func numbers() -> (
    value: UnsafeBufferPointer<UInt8>, timestamp: UnsafeBufferPointer<UInt8>?
  ) {
    let value = word()
    skipBlanks()
    return (value, position < end && bytes[position] != UInt8(ascii: "#") ? word() : nil)
  }

  /// Moves to the labels of the exemplar. Returns false if the line has none.
  mutating func beginExemplar() -> Bool {
    isInBraces = skip(UInt8(ascii: "#")) && skip(UInt8(ascii: "{"))
    return isInBraces
  }

  /// Reads from after an opening quote up to and including the closing quote.
  private mutating func quoted() -> Token {
    let start = position
    var hasEscapes = false
    while position < end {
      let word = ByteWords.load(bytes + position)
      let found =
        ByteWords.matches(word, UInt8(ascii: "\"")) | ByteWords.matches(word, UInt8(ascii: "\\"))
      position &+= found.trailingZeroBitCount / 8
      if found == 0 { continue }
      if bytes[position] == UInt8(ascii: "\"") { break }
      hasEscapes = true
      position &+= 2
    }
    defer { position &+= 1 }
    return Token(bytes: slice(from: start), hasEscapes: hasEscapes)
  }

  private mutating func plainName() -> Token {
    let start = position
    while position < end, bytes[position] != UInt8(ascii: "="), !bytes[position].isBlank {
      position &+= 1
    }
    return Token(bytes: slice(from: start))
  }

  private mutating func word() -> UnsafeBufferPointer<UInt8> {
    skipBlanks()
    let start = position
    while position < end, !bytes[position].isBlank { position &+= 1 }
    return slice(from: start)
  }

  /// Skips blanks, then `byte` if it is next. Returns whether it was.
  private mutating func skip(_ byte: UInt8) -> Bool {
    skipBlanks()
    guard position < end, bytes[position] == byte else { return false }
    position &+= 1
    return true
  }

  private mutating func skipBlanks() {
    while bytes[position].isBlank { position &+= 1 }
  }

  private func slice(from start: Int) -> UnsafeBufferPointer<UInt8> {
    UnsafeBufferPointer(start: bytes + start, count: position &- start)
  }
}
