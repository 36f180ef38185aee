extension String {
  /// The text without invisible characters, which can confuse a model or hide a prompt injection.
  /// Tabs and line feeds are kept.
  var withoutInvisibleCharacters: String {
    String(unicodeScalars.filter { !Self.isInvisible($0) })
  }

  private static func isInvisible(_ scalar: Unicode.Scalar) -> Bool {
    switch scalar.value {
    // Control characters.
    case 0..<0x09, 0x0b..<0x20, 0x7f..<0xa0: true
    // Break hints, byte order marks and bidirectional controls.
    case 0xad, 0x200b, 0x200e, 0x200f, 0x202a...0x202e, 0x2060...0x206f, 0xfeff: true
    // The private use area, which icon fonts use, and tag characters.
    case 0xe000...0xf8ff, 0xe0000...0xe007f: true
    default: false
    }
  }
}
