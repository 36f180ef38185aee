/// Decodes and encodes the backslash escapes of a JSON string (RFC 8259, section 7).
enum JSONEscapes {
  /// The length of the longest escape, `\uXXXX`.
  private static let maximumLength = 6

  // MARK: Decoding

  /// Returns the text that a JSON string stands for. An unpaired surrogate becomes U+FFFD.
  ///
  /// - Parameter contents: The bytes between the quotes, which the parser has already validated.
  static func unescape(_ contents: UnsafeBufferPointer<UInt8>) -> String {
    // No escape is shorter than what it stands for, so `count` never overtakes `position`.
    String(unsafeUninitializedCapacity: contents.count) { output in
      var position = 0
      var count = 0
      while position < contents.count {
        if position + ByteVector.count <= contents.count {
          let vector = ByteVector(contents, at: position)
          vector.store(in: output, at: count)
          let length = vector.matches("\\").firstIndex
          position += length
          count += length
          if length == ByteVector.count { continue }
        }
        let (scalar, length) = readScalar(in: contents, at: position)
        if length <= 2 {
          output[count] = UInt8(truncatingIfNeeded: scalar.value)
          count += 1
        } else {
          UTF8.encode(scalar) { byte in
            output[count] = byte
            count += 1
          }
        }
        position += length
      }
      return count
    }
  }

  /// Returns the byte that a two-character escape such as `\n` stands for.
  static func byte(for letter: UInt8) -> UInt8? {
    switch letter {
    case UInt8(ascii: "n"): 0x0A
    case UInt8(ascii: "t"): 0x09
    case UInt8(ascii: "r"): 0x0D
    case UInt8(ascii: "b"): 0x08
    case UInt8(ascii: "f"): 0x0C
    case UInt8(ascii: "\""), UInt8(ascii: "\\"), UInt8(ascii: "/"): letter
    default: nil
    }
  }

  /// Returns the UTF-16 code unit of the `\uXXXX` at `start`, or nil if something else is there.
  static func codeUnit(in text: UnsafeBufferPointer<UInt8>, at start: Int) -> UInt16? {
    guard start + maximumLength <= text.count, text[start] == UInt8(ascii: "\\"),
      text[start + 1] == UInt8(ascii: "u")
    else { return nil }
    var unit: UInt16 = 0
    for index in start + 2..<start + maximumLength {
      let digit = text[index] &- UInt8(ascii: "0")
      let letter = (text[index] | 0x20) &- UInt8(ascii: "a")
      guard digit < 10 || letter < 6 else { return nil }
      unit = unit << 4 | UInt16(digit < 10 ? digit : letter &+ 10)
    }
    return unit
  }

  /// Returns the code unit of the escape at `start` if it forms a surrogate pair with `lead`.
  static func trailSurrogate(
    after lead: UInt16, in text: UnsafeBufferPointer<UInt8>, at start: Int
  ) -> UInt16? {
    guard UTF16.isLeadSurrogate(lead), let unit = codeUnit(in: text, at: start) else { return nil }
    return UTF16.isTrailSurrogate(unit) ? unit : nil
  }

  /// Reads one escape, a surrogate pair or an unescaped byte, and returns its value and length.
  private static func readScalar(
    in text: UnsafeBufferPointer<UInt8>, at start: Int
  ) -> (Unicode.Scalar, length: Int) {
    guard text[start] == UInt8(ascii: "\\"), start + 1 < text.count else {
      return (Unicode.Scalar(text[start]), 1)
    }
    guard let unit = codeUnit(in: text, at: start) else {
      return (Unicode.Scalar(byte(for: text[start + 1]) ?? text[start + 1]), 2)
    }
    guard let trail = trailSurrogate(after: unit, in: text, at: start + maximumLength) else {
      return (Unicode.Scalar(unit) ?? "\u{FFFD}", maximumLength)
    }
    let value = 0x10000 + (UInt32(unit - 0xD800) << 10) + UInt32(trail - 0xDC00)
    return (Unicode.Scalar(value) ?? "\u{FFFD}", 2 * maximumLength)
  }

  // MARK: Encoding

  /// Whether a JSON string can contain `byte` only as an escape.
  static func isNeeded(for byte: UInt8) -> Bool {
    byte < 0x20 || byte == UInt8(ascii: "\"") || byte == UInt8(ascii: "\\")
  }

  /// Appends `text` with its quotes, backslashes and control characters escaped.
  static func escape(_ text: UnsafeBufferPointer<UInt8>, into bytes: inout [UInt8]) {
    // Appending to an array costs more than escaping a line, so pieces are escaped on the stack.
    withUnsafeTemporaryAllocation(of: UInt8.self, capacity: 1024) { buffer in
      var position = 0
      while position < text.count {
        let piece = escape(text, from: position, into: buffer)
        bytes.append(contentsOf: UnsafeBufferPointer(rebasing: buffer[..<piece.count]))
        position = piece.end
      }
    }
  }

  /// Escapes as much of `text` as `output` has room for.
  ///
  /// - Returns: The position in `text` at which it stopped, and the number of bytes written.
  private static func escape(
    _ text: UnsafeBufferPointer<UInt8>, from start: Int,
    into output: UnsafeMutableBufferPointer<UInt8>
  ) -> (end: Int, count: Int) {
    var position = start
    var count = 0
    func write(_ byte: UInt8) {
      output[count] = byte
      count += 1
    }
    while position < text.count, count + ByteVector.count + maximumLength <= output.count {
      if position + ByteVector.count <= text.count {
        let vector = ByteVector(text, at: position)
        vector.store(in: output, at: count)
        let length = vector.needingEscape.firstIndex
        position += length
        count += length
        if length == ByteVector.count { continue }
      }
      let byte = text[position]
      position += 1
      if !isNeeded(for: byte) {
        write(byte)
      } else if let letter = letter(for: byte) {
        write(UInt8(ascii: "\\"))
        write(letter)
      } else {
        for character in (byte < 0x10 ? #"\u000"# : #"\u001"#).utf8 { write(character) }
        let digit = byte & 15
        write(digit < 10 ? UInt8(ascii: "0") + digit : UInt8(ascii: "a") + digit - 10)
      }
    }
    return (position, count)
  }

  /// Returns the second character of the two-character escape for `byte`, if there is one.
  private static func letter(for byte: UInt8) -> UInt8? {
    switch byte {
    case 0x0A: UInt8(ascii: "n")
    case 0x09: UInt8(ascii: "t")
    case 0x0D: UInt8(ascii: "r")
    case 0x08: UInt8(ascii: "b")
    case 0x0C: UInt8(ascii: "f")
    case UInt8(ascii: "\""), UInt8(ascii: "\\"): byte
    default: nil
    }
  }
}
