extension String {
  /// Whether the UTF-8 encoding contains that of `text`. It is much faster than `contains(_:)`,
  /// which compares characters.
  func containsBytes(of text: String) -> Bool {
    var (string, text) = (self, text)
    return string.withUTF8 { bytes in
      text.withUTF8 { pattern in bytes.indices.contains { bytes[$0...].starts(with: pattern) } }
    }
  }
}
