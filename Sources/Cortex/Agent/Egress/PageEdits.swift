/// What Open WebUI 0.12 removes from an answer before it renders it, even within a code block.
enum PageEdits {
  /// What the server cuts at, or the page removes with all that follows. A `>` at the end stands for the end of a name.
  static let tags =
    ["think>", "thinking>", "thought>", "reason>", "reasoning>", "code_interpreter>", "details"]
    .flatMap { [("<", $0), ("<", "/" + $0)] }
    + [("<", "|begin_of_"), ("<", "|end_of_"), ("◁", "think"), ("◁", "/think")]

  /// How much of a citation such as `[1, 2#page]` has been read.
  private enum Citation { case nothing, bracket, comma, number, hash, fragment }

  /// Returns the text itself, as a chat without citations shows it, and as a notification does.
  static func variants(of text: String) -> [String] {
    [text, withoutCitations(text), withoutEmoji(text)]
  }

  /// Removes each citation with the white space before it.
  static func withoutCitations(_ text: String) -> String {
    var output: [Unicode.Scalar] = []
    var start = 0
    var read = Citation.nothing
    for scalar in text.unicodeScalars {
      output.append(scalar)
      switch (read, scalar) {
      case (.number, "]"), (.fragment, "]"):
        output.removeSubrange(start...)
        while output.last.map(isSpace) == true { output.removeLast() }
        read = .nothing
      case (.bracket, "0"..."9"), (.comma, "0"..."9"), (.number, "0"..."9"): read = .number
      case (.number, ","), (.fragment, ","): read = .comma
      case (.number, "#"): read = .hash
      case (.hash, _), (.fragment, _):
        read = isSpace(scalar) || ",]`".unicodeScalars.contains(scalar) ? .nothing : .fragment
      case (.comma, _) where isSpace(scalar): break
      case (_, "["): (start, read) = (output.count - 1, .bracket)
      default: read = .nothing
      }
    }
    return String(String.UnicodeScalarView(output))
  }

  /// Removes whatever could be part of an emoji.
  private static func withoutEmoji(_ text: String) -> String {
    let scalars = text.unicodeScalars
    let kept = zip(scalars, Array(scalars.dropFirst()) + [" "]).filter { scalar, next in
      // A keycap begins with a digit or a sign.
      scalar.isASCII
        ? !(scalar.properties.isEmoji && next == "\u{FE0F}")
        : scalar.properties.isAlphabetic && !scalar.properties.isEmoji
    }
    return String(String.UnicodeScalarView(kept.map(\.0)))
  }

  /// Whether JavaScript's `\s` matches.
  private static func isSpace(_ scalar: Unicode.Scalar) -> Bool {
    scalar == "\u{FEFF}" || (scalar.properties.isWhitespace && scalar != "\u{85}")
  }
}
