import Core
package import NIOCore

/// Parses Redis inline commands: space-separated words on one line, as typed in telnet.
package enum InlineCommand {
  /// Splits a line as Redis's `sdssplitargs` does, including quotes and escapes.
  ///
  /// - Parameter line: The line. Its terminator may be included, and counts as white space.
  package static func words(_ line: Span<UInt8>) throws(RESPScanError) -> [[UInt8]] {
    var words: [[UInt8]] = []
    var index = 0
    while true {
      while index < line.count, isBlank(line[index]) { index += 1 }
      guard index < line.count, line[index] != 0 else { return words }
      var word: [UInt8] = []
      try read(line, &index, into: &word)
      words.append(word)
    }
  }

  /// The command as an array of bulk strings.
  package static func encode(_ words: [[UInt8]]) -> ByteBuffer {
    var buffer = ByteBuffer()
    buffer.writeRESPHeader(UInt8(ascii: "*"), Int64(words.count))
    for word in words { buffer.writeRESPBulk(ByteBuffer(bytes: word)) }
    return buffer
  }

  private static func read(
    _ line: Span<UInt8>, _ index: inout Int, into word: inout [UInt8]
  ) throws(RESPScanError) {
    var quote: UInt8?
    while index < line.count, line[index] != 0 {
      let byte = line[index]
      if let open = quote {
        if byte == UInt8(ascii: "\\"), index + 1 < line.count,
          open == UInt8(ascii: "\"") || line[index + 1] == UInt8(ascii: "'")
        {
          word.append(open == UInt8(ascii: "\"") ? escape(line, &index) : UInt8(ascii: "'"))
          if open == UInt8(ascii: "'") { index += 1 }
        } else if byte == open {
          // A closing quote has to be the end of its word.
          guard index + 1 == line.count || isBlank(line[index + 1]) || line[index + 1] == 0 else {
            throw .unbalancedQuotes
          }
          index += 1
          return
        } else {
          word.append(byte)
        }
      } else if isBlank(byte) {
        return
      } else if byte == UInt8(ascii: "\"") || byte == UInt8(ascii: "'") {
        quote = byte
      } else {
        word.append(byte)
      }
      index += 1
    }
    if quote != nil { throw .unbalancedQuotes }
  }

  /// Decodes an escape sequence and leaves `index` on its last character.
  private static func escape(_ line: Span<UInt8>, _ index: inout Int) -> UInt8 {
    if line[index + 1] == UInt8(ascii: "x"), index + 3 < line.count,
      let high = line[index + 2].hexDigitValue, let low = line[index + 3].hexDigitValue
    {
      index += 3
      return high << 4 | low
    }
    index += 1
    return switch line[index] {
    case UInt8(ascii: "n"): 0x0A
    case UInt8(ascii: "r"): 0x0D
    case UInt8(ascii: "t"): 0x09
    case UInt8(ascii: "b"): 0x08
    case UInt8(ascii: "a"): 0x07
    default: line[index]
    }
  }

  private static func isBlank(_ byte: UInt8) -> Bool {
    byte == 0x20 || (0x09...0x0D).contains(byte)
  }
}
