/// What Open WebUI 0.12 removes from an answer before it renders it, even within a code block.
enum PageEdits {
  /// What the server cuts at, or the page removes with all that follows. A `>` at the end stands for the end of a name.
  static let tags =
    ["think>", "thinking>", "thought>", "reason>", "reasoning>", "code_interpreter>", "details"]
    .flatMap { [("<", $0), ("<", "/" + $0)] }
    + [("<", "|begin_of_"), ("<", "|end_of_"), ("◁", "think"), ("◁", "/think")]

  /// What follows a run of citations.
  enum Continuation {
    case noCitation
    /// The line ends within a citation.
    case unfinished
    case text(Markup.Text)
  }

  /// How much of a citation such as `[1, 2#page]` has been read.
  private enum Citation {
    case nothing, bracket, comma, number, hash, fragment, whole

    func reading(_ scalar: Unicode.Scalar) -> Citation {
      switch (self, scalar) {
      case (.number, "]"), (.fragment, "]"): .whole
      case (.bracket, "0"..."9"), (.comma, "0"..."9"), (.number, "0"..."9"): .number
      case (.number, ","), (.fragment, ","): .comma
      case (.number, "#"): .hash
      case (.hash, _), (.fragment, _):
        isSpace(scalar) || ",]`".unicodeScalars.contains(scalar) ? .nothing : .fragment
      case (.comma, _) where isSpace(scalar): .comma
      case (_, "["): .bracket
      default: .nothing
      }
    }
  }

  /// Bounds the work for each `[` that looks ahead.
  private static let maximumCitationsLength = 512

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
      read = read.reading(scalar)
      if read == .bracket { start = output.count }
      output.append(scalar)
      guard read == .whole else { continue }
      output.removeSubrange(start...)
      while output.last.map(isSpace) == true { output.removeLast() }
    }
    return String(String.UnicodeScalarView(output))
  }

  /// Whether removing a citation could join the line to an earlier one, across any blank lines.
  static func beginsWithCitation(_ line: String) -> Bool {
    let text = line.unicodeScalars.drop(while: isSpace)
    return text.first == "[" && ("0"..."9").contains(text.dropFirst().first ?? " ")
  }

  /// Skips the citation that a `[` before `line` begins, and those that follow it directly.
  static func afterCitations(_ line: Markup.Text) -> Continuation {
    var result = Continuation.noCitation
    var read = Citation.bracket
    for index in line.indices.prefix(maximumCitationsLength) {
      if read == .whole, isSpace(line[index]) { continue }
      let next = read.reading(line[index])
      guard next != .nothing, next != .bracket || read == .whole else { return result }
      read = next
      if read == .whole { result = .text(line[(index + 1)...]) }
    }
    return read == .whole && line.count <= maximumCitationsLength ? result : .unfinished
  }

  private static func withoutEmoji(_ text: String) -> String {
    let scalars = text.unicodeScalars
    let kept = zip(scalars, Array(scalars.dropFirst()) + [" "]).filter { scalar, next in
      !UndecoratedText.isInEmoji(scalar, before: next)
    }
    return String(String.UnicodeScalarView(kept.map(\.0)))
  }

  /// Whether JavaScript's `\s` matches.
  static func isSpace(_ scalar: Unicode.Scalar) -> Bool {
    scalar == "\u{FEFF}" || (scalar.properties.isWhitespace && scalar != "\u{85}")
  }
}
