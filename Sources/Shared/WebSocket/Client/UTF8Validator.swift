/// Whether bytes that come in parts are UTF-8 (RFC 3629): nothing too long, no surrogates.
struct UTF8Validator: Sendable {
  /// Bytes that are missing of the scalar that has begun.
  private var missing = 0
  /// Between these the next of them has to be.
  private var range: ClosedRange<UInt8> = 0x80...0xbf

  /// Whether no scalar has begun that has not ended.
  var isComplete: Bool { missing == 0 }

  /// False once the bytes so far cannot be the beginning of a text.
  mutating func accept(_ bytes: some Collection<UInt8>) -> Bool {
    bytes.withContiguousStorageIfAvailable { accept(UnsafeRawBufferPointer($0)) }
      ?? Array(bytes).withUnsafeBytes { accept($0) }
  }

  private mutating func accept(_ bytes: UnsafeRawBufferPointer) -> Bool {
    var index = 0
    while index < bytes.count {
      if missing == 0 {
        while index + 8 <= bytes.count,
          bytes.loadUnaligned(fromByteOffset: index, as: UInt64.self) & 0x8080_8080_8080_8080 == 0
        { index += 8 }
        guard index < bytes.count else { return true }
      }
      guard accept(bytes[index]) else { return false }
      index += 1
    }
    return true
  }

  private mutating func accept(_ byte: UInt8) -> Bool {
    if missing > 0 {
      guard range.contains(byte) else { return false }
      missing -= 1
      range = 0x80...0xbf
      return true
    }
    switch byte {
    case 0...0x7f: return true
    case 0xc2...0xdf: missing = 1
    case 0xe0: (missing, range) = (2, 0xa0...0xbf)
    case 0xed: (missing, range) = (2, 0x80...0x9f)
    case 0xe1...0xef: missing = 2
    case 0xf0: (missing, range) = (3, 0x90...0xbf)
    case 0xf4: (missing, range) = (3, 0x80...0x8f)
    case 0xf1...0xf3: missing = 3
    default: return false
    }
    return true
  }
}
