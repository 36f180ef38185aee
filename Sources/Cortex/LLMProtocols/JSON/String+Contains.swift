extension String {
  /// Whether the UTF-8 encoding contains that of `text`. It is much faster than `contains(_:)`,
  /// which compares characters.
  package func containsBytes(of text: String) -> Bool {
    var (string, text) = (self, text)
    return string.withUTF8 { bytes in
      text.withUTF8 { pattern in
        stride(from: 0, through: bytes.count - pattern.count, by: 1).contains { start in
          pattern.indices.allSatisfy { bytes[start + $0] == pattern[$0] }
        }
      }
    }
  }
}
