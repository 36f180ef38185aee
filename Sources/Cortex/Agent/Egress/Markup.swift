import Core

/// Changes text so that a front end loads nothing when it renders it as Markdown, wherever code blocks end.
///
/// It inserts a space into whatever could become the start of an image, of an entity, or of an HTML tag
/// that loads something. It makes each code block plain text unless its language is known to be only
/// displayed.
enum Markup {
  /// They can load something without any attribute. Open WebUI takes their content for a URL,
  /// or decodes it and renders it as Markdown.
  private static let activeTags = [
    "script", "style", "video", "audio", "iframe", "embed", "object", "details",
  ]
  /// Front ends draw or preview other languages, such as Mermaid, HTML, CSS, JavaScript and SVG.
  static let displayedLanguages = Set(
    """
    bash c c++ cmake console cpp csharp csv dart diff dockerfile elixir go graphql haskell hcl ini java json jsx \
    julia kotlin latex lua makefile markdown matlab nginx perl php powershell protobuf py python r ruby rust scala \
    sh shell sql swift text toml ts tsx typescript yaml yml zsh
    """.split(separator: " ").map(String.init))

  /// Returns whole lines in a form that loads nothing.
  static func disarmed(_ text: String) -> String {
    var output: [UInt8] = []
    var rest = Array(withoutNulls(text).utf8)[...]
    while let byte = rest.popFirst() {
      output.append(byte)
      switch Unicode.Scalar(byte) {
      case "`" where rest.first != byte, "~" where rest.first != byte:
        if output.suffix(3).elementsEqual([byte, byte, byte]) {
          if !hasPlainLanguage(rest) { output += "text ".utf8 }
        } else if mayBeRemoved(rest) {
          output += " ".utf8
        }
      // An entity can stand for the `!` of an image.
      case "!" where !beginsPlainly(rest),
        "&" where rest.first != byte && !beginsPlainly(rest.drop(while: isAlphanumeric)),
        "<" where couldLoad(tag: rest) || mayBeRemoved(rest) || isUnfinishedEndTag(rest):
        output += " ".utf8
      case "[" where rest.first.map("0123456789".utf8.contains) == true:
        if mayStartMarkup(output.dropLast()) { output += " ".utf8 }
      default: break
      }
    }
    return String(decoding: output, as: UTF8.self)
  }

  /// Open WebUI removes U+0000 when it saves a chat, which would join what surrounds it.
  static func withoutNulls(_ text: String) -> String {
    String(String.UnicodeScalarView(text.unicodeScalars.map { $0 == "\0" ? "\u{FFFD}" : $0 }))
  }

  /// Whether the text after a `<` starts an end tag without its `>`, which can take a blank line for its own.
  private static func isUnfinishedEndTag(_ text: ArraySlice<UInt8>) -> Bool {
    text.first == UInt8(ascii: "/")
      && text.dropFirst().prefix(64).first { !isAlphanumeric($0) } != UInt8(ascii: ">")
  }

  /// Whether text is empty, or begins with a character that no front end removes or decodes. Open
  /// WebUI's notifications, for example, drop emoji, emphasis and tags before they render the rest.
  private static func beginsPlainly(_ text: ArraySlice<UInt8>) -> Bool {
    guard let first = text.first else { return true }
    return startsWithLetter(text) || #" \#t\#n=/().,?:"'"#.utf8.contains(first)
  }

  /// Whether the rest of a fence's line is empty, or is one of `displayedLanguages`.
  private static func hasPlainLanguage(_ text: ArraySlice<UInt8>) -> Bool {
    let line = text.prefix(64).prefix { $0 != UInt8(ascii: "\n") }
    let words = line.split(whereSeparator: isSpace).map { String(decoding: $0, as: UTF8.self) }
    return line.count < 64 && words.count <= 1 && words.allSatisfy(displayedLanguages.contains)
  }

  /// Whether text starts like a tag such as `<think>`. Front ends remove these, which would join what
  /// surrounds them.
  private static func mayBeRemoved(_ text: ArraySlice<UInt8>) -> Bool {
    if ["</", "<|", "◁"].contains(where: { text.starts(with: $0.utf8) }) { return true }
    let tag = text.dropFirst()
    return text.first == UInt8(ascii: "<") && startsWithLetter(tag) && !couldLoad(tag: tag)
  }

  /// Whether the end of a text could become markup if other text were joined to it. Front ends remove
  /// a citation such as `[1]` with the white space before it, so the end of a line counts too.
  private static func mayStartMarkup(_ text: ArraySlice<UInt8>) -> Bool {
    guard let last = text.last(where: { $0 != UInt8(ascii: " ") }) else { return true }
    return isSpace(last) || last >= 0x80 || "!<>`~".utf8.contains(last)
  }

  /// Whether the text after a `<` starts a tag that has attributes, or may get them.
  private static func couldLoad(tag text: ArraySlice<UInt8>) -> Bool {
    guard startsWithLetter(text) else { return false }
    let end = text.prefix(64).first { isSpace($0) || $0 >= 0x80 || "/><[".utf8.contains($0) }
    return end != UInt8(ascii: ">") || activeTags.contains { starts(text, with: $0) }
  }

  private static func startsWithLetter(_ text: ArraySlice<UInt8>) -> Bool {
    text.first?.isASCIILetter == true
  }

  private static func isAlphanumeric(_ byte: UInt8) -> Bool { byte.isAlphanumeric(or: "_") }

  private static func isSpace(_ byte: UInt8) -> Bool { byte <= UInt8(ascii: " ") }

  private static func starts(_ text: ArraySlice<UInt8>, with word: String) -> Bool {
    text.lazy.map { $0 | 0x20 }.starts(with: word.utf8)
  }
}
