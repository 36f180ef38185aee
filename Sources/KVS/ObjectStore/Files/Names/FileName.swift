import Core

/// Encodes the slash-separated segments of keys as file names, and decodes them.
///
/// Unsafe bytes are percent-encoded. A value's file ends in `=`, and `%` alone is an empty segment.
/// A segment that is too long for one name is split into chunks, and continues in a subdirectory.
/// That directory's name ends in `%-` if the next byte sorts before a slash, and in `%+` otherwise.
/// This keeps the keys below each name contiguous in byte order.
enum FileName {
  enum Kind: Sendable, Hashable {
    case value
    case directory
    /// A chunk of a long segment. `low` tells whether the next byte sorts before a slash.
    case continuation(low: Bool)
  }

  /// A chunk ends once it reaches this length. Even with a final escape and a suffix, it stays
  /// below the 255 bytes that file systems allow.
  static let maximumChunkLength = 248

  /// Appends the encoded segment to a path, followed by a slash unless it is the last segment.
  static func append(_ segment: some Collection<UInt8>, isLast: Bool, to path: inout [UInt8]) {
    var start = path.count
    for byte in segment {
      if path.count - start >= maximumChunkLength {
        path.append(UInt8(ascii: "%"))
        path.append(UInt8(ascii: byte < slash ? "-" : "+"))
        path.append(slash)
        start = path.count
      }
      if isUnescaped(byte) {
        path.append(byte)
      } else {
        PercentEncoding.appendEscape(byte, to: &path)
      }
    }
    // The last chunk of a split segment could be `.` or `..`.
    let chunk = path[start...]
    if chunk.count <= 2, !chunk.isEmpty, chunk.allSatisfy({ $0 == dot }) {
      let count = chunk.count
      path.removeLast(count)
      for _ in 0..<count { PercentEncoding.appendEscape(dot, to: &path) }
    }
    if isLast {
      path.append(valueSuffix)
    } else {
      if path.count == start { path.append(UInt8(ascii: "%")) }
      path.append(slash)
    }
  }

  /// Appends the decoded bytes of a name to `chunk`, and returns the name's kind.
  ///
  /// - Returns: Nil if no key maps to the name. The appended bytes are then meaningless.
  static func decode(_ name: UnsafeRawBufferPointer, to chunk: inout [UInt8]) -> Kind? {
    guard let last = name.last else { return nil }
    if last == valueSuffix { return unescape(name.dropLast(), to: &chunk) ? .value : nil }
    if name.count == 1, last == percent { return .directory }
    if name.count > 2, name[name.count - 2] == percent {
      if last == UInt8(ascii: "-") || last == UInt8(ascii: "+") {
        return unescape(name.dropLast(2), to: &chunk)
          ? .continuation(low: last == UInt8(ascii: "-")) : nil
      }
    }
    return unescape(name[...], to: &chunk) ? .directory : nil
  }

  private static func unescape(
    _ name: Slice<UnsafeRawBufferPointer>, to chunk: inout [UInt8]
  ) -> Bool {
    var index = name.startIndex
    while index < name.endIndex {
      let byte = name[index]
      if byte == percent {
        guard name.endIndex - index > 2, let high = digit(name[index + 1]),
          let low = digit(name[index + 2]), !isUnescaped(high << 4 | low) || high << 4 | low == dot
        else { return false }
        chunk.append(high << 4 | low)
        index += 3
      } else {
        guard isUnescaped(byte) else { return false }
        chunk.append(byte)
        index += 1
      }
    }
    return true
  }

  private static let slash = UInt8(ascii: "/")
  private static let dot = UInt8(ascii: ".")
  private static let percent = UInt8(ascii: "%")
  private static let valueSuffix = UInt8(ascii: "=")

  /// Whether a byte appears in file names without percent-encoding.
  private static func isUnescaped(_ byte: UInt8) -> Bool {
    byte.isAlphanumeric(or: ".-_~+,:@")
  }

  private static func digit(_ byte: UInt8) -> UInt8? {
    switch byte {
    case UInt8(ascii: "0")...UInt8(ascii: "9"): byte - UInt8(ascii: "0")
    case UInt8(ascii: "A")...UInt8(ascii: "F"): byte - UInt8(ascii: "A") + 10
    default: nil
    }
  }
}
