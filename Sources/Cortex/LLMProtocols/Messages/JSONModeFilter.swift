/// Removes the prose and the Markdown fence that a model may put around JSON, if only an
/// instruction asked it for JSON.
///
/// The JSON starts with a bracket that starts the text, or that a quote or a bracket follows. It
/// ends where that bracket is closed.
struct JSONModeFilter: Sendable {
  private var introduction: [Unicode.Scalar] = []
  /// The position of the introduction's last character other than whitespace, if that is a bracket.
  private var bracket: Int?
  /// `nil` before the JSON, and 0 after it.
  private var depth: Int?
  private var isInString = false
  private var isEscaped = false

  /// The text that was held back, if no JSON followed it. It may explain a refusal or a tool call.
  var remainder: RawText {
    RawText(depth == nil ? String(String.UnicodeScalarView(introduction)) : "")
  }

  /// Returns the part of the next fragment that belongs to the JSON.
  mutating func filter(_ text: RawText) -> RawText {
    var kept = ""
    for character in text.decoded.unicodeScalars where depth != 0 {
      if depth == nil {
        guard let bracket, bracket == 0 || "\"{[}".unicodeScalars.contains(character) else {
          if !character.properties.isWhitespace {
            bracket = character == "{" || character == "[" ? introduction.count : nil
          }
          introduction.append(character)
          continue
        }
        kept.unicodeScalars += introduction[bracket...]
        depth = 1
      }
      kept.unicodeScalars.append(character)
      switch character {
      case "\"" where !isEscaped: isInString.toggle()
      case "{", "[": if !isInString { depth? += 1 }
      case "}", "]": if !isInString { depth? -= 1 }
      default: break
      }
      isEscaped = !isEscaped && character == "\\"
    }
    return RawText(kept)
  }
}
