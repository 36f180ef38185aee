/// A label whose name may be any UTF-8. Labels are compared byte by byte.
package struct SeriesLabel: Hashable, Sendable, Comparable {
  package var name: String
  package var value: String

  package init(_ name: String, _ value: String) {
    self.name = name
    self.value = value
  }

  package static func == (lhs: SeriesLabel, rhs: SeriesLabel) -> Bool {
    ExactText(lhs.name) == ExactText(rhs.name) && ExactText(lhs.value) == ExactText(rhs.value)
  }

  package func hash(into hasher: inout Hasher) {
    hasher.combine(ExactText(name))
    hasher.combine(ExactText(value))
  }

  package static func < (lhs: SeriesLabel, rhs: SeriesLabel) -> Bool {
    let names = (ExactText(lhs.name), ExactText(rhs.name))
    return names.0 == names.1 ? ExactText(lhs.value) < ExactText(rhs.value) : names.0 < names.1
  }
}
