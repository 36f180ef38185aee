/// A label of a scraped Prometheus series. Names may be any UTF-8. Comparison is byte by byte.
package struct SeriesLabel: Hashable, Sendable, Comparable {
  package var name: String
  package var value: String

  package init(_ name: String, _ value: String) {
    self.name = name
    self.value = value
  }

  /// Calls `body` with the bytes of the name and the value.
  func withUTF8(_ body: (UnsafeBufferPointer<UInt8>, UnsafeBufferPointer<UInt8>) -> Void) {
    var (name, value) = (name, value)
    name.withUTF8 { name in value.withUTF8 { body(name, $0) } }
  }

  package static func == (lhs: SeriesLabel, rhs: SeriesLabel) -> Bool {
    ByteExactString(lhs.name) == ByteExactString(rhs.name)
      && ByteExactString(lhs.value) == ByteExactString(rhs.value)
  }

  package func hash(into hasher: inout Hasher) {
    hasher.combine(ByteExactString(name))
    hasher.combine(ByteExactString(value))
  }

  package static func < (lhs: SeriesLabel, rhs: SeriesLabel) -> Bool {
    let names = (ByteExactString(lhs.name), ByteExactString(rhs.name))
    return names.0 == names.1
      ? ByteExactString(lhs.value) < ByteExactString(rhs.value) : names.0 < names.1
  }
}
