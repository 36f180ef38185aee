package import NIOCore

/// A command split into its name and arguments. Only the few commands that the proxy inspects are
/// split.
package struct CommandArguments {
  /// The command's name, followed by its arguments.
  package private(set) var words: [ByteBuffer] = []

  /// - Parameter command: A RESP array that the scanner has validated. It may be truncated.
  package init(_ command: ByteBuffer) {
    var rest = command
    guard let count = Self.readHeaderNumber(&rest) else { return }
    words.reserveCapacity(min(count, 1024))
    for _ in 0..<count {
      guard let length = Self.readHeaderNumber(&rest), let word = rest.readSlice(length: length)
      else {
        return
      }
      words.append(word)
      rest.moveReaderIndex(forwardBy: min(2, rest.readableBytes))
    }
  }

  package var count: Int { words.count }

  /// Returns a word as text, with invalid UTF-8 repaired, or nil. Index 0 is the command's name.
  package subscript(index: Int) -> String? {
    words.indices.contains(index) ? String(buffer: words[index]) : nil
  }

  /// Compares a word with the uppercase `word`, ignoring case. As in Redis, a zero byte ends it.
  package func has(_ word: StaticString, at index: Int) -> Bool {
    guard words.indices.contains(index) else { return false }
    let text = words[index]
    let bytes = text.readableBytesUInt8Span
    let length = word.utf8CodeUnitCount
    guard bytes.count >= length, bytes.count == length || bytes[length] == 0 else { return false }
    for offset in 0..<length {
      let byte = bytes[offset]
      let isLower = (UInt8(ascii: "a")...UInt8(ascii: "z")).contains(byte)
      guard word.utf8Start[offset] == (isLower ? byte & 0xDF : byte) else { return false }
    }
    return true
  }

  /// Returns whether any argument equals the uppercase `word`, ignoring case.
  package func contains(_ word: StaticString) -> Bool {
    words.indices.dropFirst().contains { has(word, at: $0) }
  }

  /// Reads a header line such as `$5` and returns its number.
  private static func readHeaderNumber(_ rest: inout ByteBuffer) -> Int? {
    let header = rest.withUnsafeReadableBytes { bytes -> (number: Int, length: Int)? in
      guard let end = bytes.firstIndex(of: UInt8(ascii: "\n")), end > 2 else { return nil }
      return Int(String(decoding: bytes[1..<end - 1], as: UTF8.self)).map { ($0, end + 1) }
    }
    rest.moveReaderIndex(forwardBy: header?.length ?? 0)
    return header?.number
  }
}
