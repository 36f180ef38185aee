/// Finds invisible characters in UTF-8 text. They can confuse a model or hide a prompt injection.
extension ArraySlice<UInt8> {
  /// Classifies an invisible character or unusual space at `index`. Returns nil for anything else.
  func invisibleScalar(at index: Int) -> (isSpace: Bool, length: Int)? {
    let byte = self[index]
    if byte < 0x20 || byte == 0x7f { return (false, 1) }
    guard byte.mayBeginInvisible, let (value, length) = scalar(at: index) else { return nil }
    switch value {
    case 0xa0, 0x2028, 0x2029: return (true, length)
    // C1 controls, break hints, byte order marks and bidirectional controls.
    case 0x80..<0xa0, 0xad, 0x200b, 0x200e, 0x200f, 0x202a...0x202e, 0x2060...0x206f, 0xfeff:
      return (false, length)
    // The private use area, which icon fonts use, and tag characters.
    case 0xe000...0xf8ff, 0xe0000...0xe007f: return (false, length)
    default: return nil
    }
  }

  /// Returns the end of the run that can be copied unchanged. The run has at least one byte.
  func endOfPlainText(from start: Int) -> Int {
    var end = start + 1
    while end < endIndex {
      let byte = self[end]
      if byte <= 0x20 || byte == 0x7f || byte == UInt8(ascii: "&") || byte.mayBeginInvisible {
        break
      }
      end += 1
    }
    return end
  }

  /// Decodes a multi-byte sequence, or returns nil if it is malformed.
  private func scalar(at index: Int) -> (UInt32, length: Int)? {
    let first = self[index]
    let length = first < 0xe0 ? 2 : first < 0xf0 ? 3 : 4
    guard index + length <= endIndex else { return nil }
    var value = UInt32(first) & (0x7f >> UInt32(length))
    for byte in self[index + 1..<index + length] {
      guard byte & 0xc0 == 0x80 else { return nil }
      value = value << 6 | UInt32(byte & 0x3f)
    }
    return (value, length)
  }
}

extension String {
  /// The text without invisible characters. Whitespace is kept.
  var withoutInvisibleCharacters: String {
    let bytes = ArraySlice(utf8)
    var output: [UInt8] = []
    var index = 0
    while index < bytes.endIndex {
      if !bytes[index].isHTMLSpace, let found = bytes.invisibleScalar(at: index), !found.isSpace {
        index += found.length
      } else {
        output.append(bytes[index])
        index += 1
      }
    }
    return String(decoding: output, as: UTF8.self)
  }
}

extension UInt8 {
  /// Whether the byte can start a non-ASCII invisible character.
  fileprivate var mayBeginInvisible: Bool {
    self == 0xc2 || self == 0xe2 || self == 0xee || self == 0xef || self == 0xf3
  }
}
