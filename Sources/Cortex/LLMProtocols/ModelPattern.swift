/// A model name, or a prefix of model names followed by `*`.
package struct ModelPattern: Sendable, Hashable, CustomStringConvertible {
  package let text: String

  package var description: String { text }

  /// Describes a valid pattern, for error messages.
  package static let allowed =
    "without a comma or whitespace around it, and with at most one *, at its end"

  /// Fails unless `text` is a ``ConfiguredName`` without a comma, and without a `*` before its end.
  package init?(_ text: String) {
    guard ConfiguredName.checked(text) != nil, !text.utf8.contains(UInt8(ascii: ",")),
      !text.utf8.dropLast().contains(UInt8(ascii: "*"))
    else { return nil }
    self.text = text
  }

  /// Compares bytes, as providers do, without Unicode normalization.
  package func matches(_ model: String) -> Bool {
    text.utf8.last == UInt8(ascii: "*")
      ? model.utf8.starts(with: text.utf8.dropLast()) : model.utf8.elementsEqual(text.utf8)
  }
}
