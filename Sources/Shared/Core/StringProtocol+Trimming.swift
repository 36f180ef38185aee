extension StringProtocol {
  /// The text without leading and trailing whitespace, including line breaks.
  package func trimmingWhitespace() -> String { trimming(where: \.isWhitespace) }

  /// The text without leading and trailing spaces and tabs, which are optional in HTTP headers.
  package func trimmingBlanks() -> String { trimming { $0 == " " || $0 == "\t" } }

  private func trimming(where isTrimmed: (Character) -> Bool) -> String {
    var rest = drop(while: isTrimmed)
    while let last = rest.last, isTrimmed(last) { rest = rest.dropLast() }
    return String(rest)
  }
}
