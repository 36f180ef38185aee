import Glibc

extension [UInt8] {
  /// Whether the bytes contain the UTF-8 encoding of `text`.
  package func contains(text: String) -> Bool {
    text.isEmpty || position(of: Array(text.utf8), from: 0) != nil
  }

  /// Returns the first index from `start` on at which a pattern occurs, which must not be empty.
  package func position(of pattern: [UInt8], from start: Int) -> Int? {
    withUnsafeBytes { bytes in
      guard let base = bytes.baseAddress else { return nil }
      var index = start
      // Bodies are large, so skip from one candidate to the next with `memchr`.
      while index + pattern.count <= bytes.count,
        let found = memchr(base + index, Int32(pattern[0]), bytes.count - index)
      {
        index = UnsafeRawPointer(found) - base
        if index + pattern.count <= bytes.count,
          memcmp(base + index, pattern, pattern.count) == 0
        {
          return index
        }
        index += 1
      }
      return nil
    }
  }
}
