/// Validates a JSON text and, in the same pass, records its tape: a flat array with the byte range
/// of each key and value, as in simdjson.
///
/// It keeps the open containers on the tape instead of recursing, so deep nesting cannot overflow
/// the call stack.
struct JSONScanner {
  private let bytes: UnsafeBufferPointer<UInt8>
  private let limits: JSONDocument.Limits
  private var position = 0
  /// The number of open containers.
  private var depth = 0
  /// The tape index of the innermost open container. Until it is closed, its `next` holds the index
  /// of the container around it.
  private var innermost = 0
  private(set) var tape: [JSONTapeEntry] = []

  init(bytes: UnsafeBufferPointer<UInt8>, limits: JSONDocument.Limits) {
    self.bytes = bytes
    self.limits = limits
    tape.reserveCapacity(JSONTapeEntry.expectedCount(forBytes: bytes.count))
  }

  mutating func scan() throws(JSONError) {
    repeat {
      skipWhitespace()
      try scanValue()
    } while try findNextValue()
    skipWhitespace()
    if position < bytes.count { throw JSONError(.trailingBytes, at: position) }
  }

  /// Scans a scalar, an empty container, or the opening of any other container.
  private mutating func scanValue() throws(JSONError) {
    switch try current() {
    case UInt8(ascii: "{"): try openContainer(.object, closing: UInt8(ascii: "}"))
    case UInt8(ascii: "["): try openContainer(.array, closing: UInt8(ascii: "]"))
    case UInt8(ascii: "\""): try scanString()
    case UInt8(ascii: "t"): try scanLiteral("true", .bool)
    case UInt8(ascii: "f"): try scanLiteral("false", .bool)
    case UInt8(ascii: "n"): try scanLiteral("null", .null)
    case UInt8(ascii: "-"), UInt8(ascii: "0")...UInt8(ascii: "9"): try scanNumber()
    case let byte: throw JSONError(.unexpectedByte(byte), at: position)
    }
  }

  /// Closes the containers that end after a value and moves to the next value.
  ///
  /// - Returns: False at the end of the outermost value.
  private mutating func findNextValue() throws(JSONError) -> Bool {
    if justOpened {
      justOpened = false
      return true
    }
    while depth > 0 {
      let container = innermost
      skipWhitespace()
      let isObject = tape[container].kind == .object
      let byte = try current()
      position += 1
      if byte == UInt8(ascii: ",") {
        if isObject {
          skipWhitespace()
          try scanKey()
        }
        return true
      }
      guard byte == (isObject ? UInt8(ascii: "}") : UInt8(ascii: "]")) else {
        throw JSONError(.unexpectedByte(byte), at: position - 1)
      }
      innermost = Int(tape[container].next)
      depth -= 1
      finish(container)
    }
    return false
  }

  /// Set when a container was opened whose first value comes next.
  private var justOpened = false

  private mutating func openContainer(
    _ kind: JSONTapeEntry.Kind, closing: UInt8
  ) throws(JSONError) {
    guard depth < limits.depth else {
      throw JSONError(.tooDeep(limit: limits.depth), at: position)
    }
    let container = try begin(kind)
    position += 1
    skipWhitespace()
    if try current() == closing {
      position += 1
      finish(container)
      return
    }
    tape[container].next = UInt32(innermost)
    innermost = container
    depth += 1
    if kind == .object { try scanKey() }
    justOpened = true
  }

  private mutating func scanKey() throws(JSONError) {
    let byte = try current()
    guard byte == UInt8(ascii: "\"") else {
      throw JSONError(.unexpectedByte(byte), at: position)
    }
    try scanString()
    skipWhitespace()
    let colon = try current()
    guard colon == UInt8(ascii: ":") else {
      throw JSONError(.unexpectedByte(colon), at: position)
    }
    position += 1
  }

  private mutating func scanString() throws(JSONError) {
    try checkValueLimit()
    var string = JSONStringScanner(bytes, at: position + 1)
    try string.scan()
    tape.append(
      JSONTapeEntry(
        kind: .string, isEscaped: string.isEscaped,
        hasUnpairedSurrogate: string.hasUnpairedSurrogate, start: UInt32(position),
        end: UInt32(string.position), next: UInt32(tape.count + 1)))
    position = string.position
  }

  private mutating func scanLiteral(
    _ literal: StaticString, _ kind: JSONTapeEntry.Kind
  ) throws(JSONError) {
    let entry = try begin(kind)
    for index in 0..<literal.utf8CodeUnitCount {
      let byte = try current()
      guard byte == literal.utf8Start[index] else {
        throw JSONError(.unexpectedByte(byte), at: position)
      }
      position += 1
    }
    finish(entry)
  }

  /// `-? (0 | [1-9][0-9]*) (. [0-9]+)? ([eE] [+-]? [0-9]+)?`
  private mutating func scanNumber() throws(JSONError) {
    let entry = try begin(.number)
    skip(UInt8(ascii: "-"))
    if !skip(UInt8(ascii: "0")) { try scanDigits() }
    if skip(UInt8(ascii: ".")) { try scanDigits() }
    if skip(UInt8(ascii: "e")) || skip(UInt8(ascii: "E")) {
      if !skip(UInt8(ascii: "+")) { skip(UInt8(ascii: "-")) }
      try scanDigits()
    }
    finish(entry)
  }

  private mutating func scanDigits() throws(JSONError) {
    let start = position
    while position < bytes.count, isDigit(bytes[position]) { position += 1 }
    if position == start { throw JSONError(.invalidNumber, at: position) }
  }

  private func checkValueLimit() throws(JSONError) {
    guard tape.count < limits.values else {
      throw JSONError(.tooManyValues(limit: limits.values), at: position)
    }
  }

  private mutating func begin(_ kind: JSONTapeEntry.Kind) throws(JSONError) -> Int {
    try checkValueLimit()
    tape.append(JSONTapeEntry(kind: kind, start: UInt32(position)))
    return tape.count - 1
  }

  private mutating func finish(_ entry: Int) {
    tape[entry].end = UInt32(position)
    tape[entry].next = UInt32(tape.count)
  }

  private func current() throws(JSONError) -> UInt8 {
    guard position < bytes.count else { throw JSONError(.unexpectedEnd, at: position) }
    return bytes[position]
  }

  @discardableResult
  private mutating func skip(_ byte: UInt8) -> Bool {
    guard position < bytes.count, bytes[position] == byte else { return false }
    position += 1
    return true
  }

  private mutating func skipWhitespace() {
    while position < bytes.count, bytes[position] <= 0x20 {
      switch bytes[position] {
      case 0x20, 0x0A, 0x0D, 0x09: position += 1
      default: return
      }
    }
  }
}

private func isDigit(_ byte: UInt8) -> Bool {
  (UInt8(ascii: "0")...UInt8(ascii: "9")).contains(byte)
}
