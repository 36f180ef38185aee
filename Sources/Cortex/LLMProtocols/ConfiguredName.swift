/// The rule for a name that an operator types: that of a user, a team, an upstream or a model.
///
/// Names are compared exactly. One with a space or an invisible character at either end would match nothing, and
/// so lift its limit unnoticed.
package enum ConfiguredName {
  private static let maximumBytes = 256

  /// Describes a valid name, for error messages.
  package static let allowed =
    "a string of 1 to \(maximumBytes) bytes without control characters or whitespace around it"

  /// Returns `text` if it is a valid name.
  package static func checked(_ text: String) -> String? {
    let scalars = text.unicodeScalars
    guard (1...maximumBytes).contains(text.utf8.count),
      scalars.allSatisfy({ $0.properties.generalCategory != .control }),
      scalars.first.map(isBlank) == false, scalars.last.map(isBlank) == false
    else { return nil }
    return text
  }

  /// Returns `text` without whitespace and invisible characters at its ends.
  package static func trimmed(_ text: String) -> String {
    var rest = text.unicodeScalars.drop(while: isBlank)
    while rest.last.map(isBlank) == true { rest = rest.dropLast() }
    return String(rest)
  }

  private static func isBlank(_ scalar: Unicode.Scalar) -> Bool {
    scalar.properties.isWhitespace || scalar.properties.generalCategory == .format
  }
}
