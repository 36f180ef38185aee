/// A label whose name may be any UTF-8. Labels are compared byte by byte.
package struct SeriesLabel: Hashable, Sendable, Comparable {
  package var name: String
  package var value: String

  package init(_ name: String, _ value: String) {
    self.name = name
    self.value = value
  }

  package static func == (one: SeriesLabel, other: SeriesLabel) -> Bool {
    ByteExactString(one.name) == ByteExactString(other.name)
      && ByteExactString(one.value) == ByteExactString(other.value)
  }

  package func hash(into hasher: inout Hasher) {
    hasher.combine(ByteExactString(name))
    hasher.combine(ByteExactString(value))
  }

  package static func < (one: SeriesLabel, other: SeriesLabel) -> Bool {
    let names = (ByteExactString(one.name), ByteExactString(other.name))
    return names.0 == names.1
      ? ByteExactString(one.value) < ByteExactString(other.value) : names.0 < names.1
  }
}
