extension [UInt8] {
  /// Whether the bytes contain the UTF-8 encoding of `text`.
  package func contains(text: String) -> Bool {
    let pattern = Array(text.utf8)
    guard let first = pattern.first else { return true }
    return withUnsafeBufferPointer { bytes in
      var rest = bytes[...]
      while let found = rest.firstIndex(of: first), rest.endIndex - found >= pattern.count {
        if bytes[found..<found + pattern.count].elementsEqual(pattern) { return true }
        rest = bytes[(found + 1)...]
      }
      return false
    }
  }
}
