import Prometheus

/// Reads the tokens of a Prometheus text response: names, numbers, timestamps and help text.
///
/// Reads are not bounds-checked. Every loop stops at a newline, and the input must be followed by
/// one, within ``ByteWords/padding`` extra bytes.
struct TextScanner {
  let bytes: UnsafePointer<UInt8>
  /// The length of the input without its padding.
  let end: Int
  var position = 0
  private let isOpenMetrics: Bool
  private let limits: ExpositionLimits

  init(
    _ buffer: UnsafeBufferPointer<UInt8>, count: Int, format: ExpositionFormat,
    limits: ExpositionLimits
  ) {
    guard let base = buffer.baseAddress, buffer.count >= count + ByteWords.padding else {
      preconditionFailure("the bytes must be padded")
    }
    bytes = base
    end = count
    isOpenMetrics = format == .openMetrics
    self.limits = limits
  }

  var current: UInt8 { bytes[position] }

  mutating func skipBlanks() {
    while current == UInt8(ascii: " ") || current == UInt8(ascii: "\t") {
      position &+= 1
    }
  }

  /// Reads a word and skips the whitespace after it. Returns an empty string for invalid UTF-8.
  mutating func readWord(until lineEnd: Int) -> String {
    let start = position
    while position < lineEnd, !current.isBlank { position += 1 }
    let isValid = UnsafeBufferPointer(start: bytes + start, count: position - start).isUTF8
    let word = isValid ? start..<position : 0..<0
    while position < lineEnd, current.isBlank { position += 1 }
    return text(word)
  }

  /// Reads the family name in a `# HELP`, `# TYPE` or `# UNIT` line.
  mutating func readDeclaredName(until lineEnd: Int) throws(ExpositionError) -> String {
    if position < lineEnd, current == UInt8(ascii: "\"") {
      let name = try readQuotedName()
      guard position <= lineEnd, position == lineEnd || current.isBlank else {
        throw error("expected a space after a name")
      }
      while position < lineEnd, current.isBlank { position += 1 }
      return name
    }
    let name = readWord(until: lineEnd)
    guard LegacyName.accepts(name, allowsColon: true), name.utf8.count <= limits.nameBytes
    else { throw error("expected the name of a metric") }
    return name
  }

  /// Reads a quoted name, which uses the same escapes as a label value.
  mutating func readQuotedName() throws(ExpositionError) -> String {
    let start = position + 1
    position = start
    while current != UInt8(ascii: "\"") {
      if current == UInt8(ascii: "\\") { position += 1 }
      guard current != UInt8(ascii: "\n"), current != 0 else {
        throw error("a name in quotes does not end on its line")
      }
      position += 1
    }
    let range = start..<position
    guard !range.isEmpty else { throw error("a name is empty") }
    guard range.count <= limits.nameBytes else { throw error("a name is too long") }
    let name = UnsafeBufferPointer(start: bytes + start, count: range.count)
    guard name.isUTF8 else { throw error("a name is not UTF-8") }
    position += 1
    return TextEscapes.unescape(name)
  }

  mutating func readHelp(until lineEnd: Int) throws(ExpositionError) -> String {
    let contents = UnsafeBufferPointer(start: bytes + position, count: max(0, lineEnd - position))
    guard contents.isUTF8 else { throw error("the help of a metric is not UTF-8") }
    return TextEscapes.unescape(contents, quotes: isOpenMetrics)
  }

  func expectEnd(_ lineEnd: Int) throws(ExpositionError) {
    guard position >= lineEnd else { throw error("unexpected text at the end of the line") }
  }

  /// Validates a number, with a fast path for plain decimals. `what` names it in errors.
  mutating func readNumber(_ what: StaticString) throws(ExpositionError) {
    let start = position
    if current == UInt8(ascii: "-") { position &+= 1 }
    let digits = position
    while current.isDigit { position &+= 1 }
    var isPlain = position > digits
    if current == UInt8(ascii: ".") {
      position &+= 1
      let fraction = position
      while current.isDigit { position &+= 1 }
      isPlain = isPlain && position > fraction
    }
    let byte = current
    if isPlain, position &- start < 300, byte == UInt8(ascii: "\n") || byte.isBlank { return }
    try readGeneralNumber(what, start)
  }

  private mutating func readGeneralNumber(_ what: StaticString, _ start: Int)
    throws(ExpositionError)
  {
    position = start
    let number = readToken()
    guard FloatSyntax.value(of: number) != nil else {
      position = start
      throw error("\(what) is not a valid number")
    }
  }

  /// Reads up to the next space, tab or line ending.
  private mutating func readToken() -> UnsafeBufferPointer<UInt8> {
    let start = position
    while !current.isBlank, current != UInt8(ascii: "\n"),
      current != UInt8(ascii: "\r")
    {
      position += 1
    }
    return UnsafeBufferPointer(start: bytes + start, count: position - start)
  }

  mutating func readTimestamp() throws(ExpositionError) {
    let token = readToken()
    if isOpenMetrics {
      guard let seconds = FloatSyntax.value(of: token), abs(seconds) < Double(UnixTime.endOfSeconds)
      else {
        throw error("a timestamp is not a number of seconds")
      }
    } else {
      guard Int64(String(decoding: token, as: UTF8.self)) != nil else {
        throw error("a timestamp is not a whole number of milliseconds")
      }
    }
  }

  func text(_ range: Range<Int>) -> String {
    String(
      decoding: UnsafeBufferPointer(start: bytes + range.lowerBound, count: range.count),
      as: UTF8.self)
  }

  /// Returns an error for the current line.
  func error(_ reason: String) -> ExpositionError {
    let before = UnsafeBufferPointer(start: bytes, count: min(position, end))
    let line = before.reduce(1) { $1 == UInt8(ascii: "\n") ? $0 + 1 : $0 }
    return ExpositionError(location: .line(line), reason: reason)
  }
}

extension UInt8 {
  var isBlank: Bool { self == UInt8(ascii: " ") || self == UInt8(ascii: "\t") }

  var isDigit: Bool { self &- UInt8(ascii: "0") < 10 }

  /// Whether this is a letter, a digit, `_` or `:`, which follows `9` in ASCII.
  var isNameByte: Bool {
    (self | 0x20) &- UInt8(ascii: "a") < 26 || self &- UInt8(ascii: "0") < 11
      || self == UInt8(ascii: "_")
  }
}
