import Core

/// Changes text so that a front end loads nothing when it renders it as Markdown.
///
/// It inserts a space into whatever could become the start of an image, of an entity, or of an HTML tag
/// that loads something.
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

  /// Returns whole lines without fences in a form that loads nothing.
  static func disarmed(_ text: String) -> String {
    var output: [UInt8] = []
    var rest = Array(withoutNulls(text).utf8)[...]
    while let byte = rest.popFirst() {
      output.append(byte)
      switch Unicode.Scalar(byte) {
      case "`" where mayBeRemoved(rest), "~" where mayBeRemoved(rest): output += " ".utf8
      case "!" where !beginsPlainly(rest.drop(while: isEmphasis)),
        "&" where rest.first != byte && !beginsPlainly(rest.drop(while: isInName)),
        "<" where couldLoad(tag: rest) || mayBeRemoved(rest) || isUnfinishedEndTag(rest):
        output += " ".utf8
      case "[" where rest.first.map("0123456789".utf8.contains) == true:
        let endsInLine = rest.prefix(256).contains(UInt8(ascii: "]"))
        if !endsInLine || mayStartMarkup(output.dropLast()) { output += " ".utf8 }
      default: break
      }
    }
    return String(decoding: output, as: UTF8.self)
  }

  /// Returns a text in which a notification finds no image, whatever follows it. Notifications show no HTML, but
  /// decode entities.
  static func withoutImages(_ text: String) -> String {
    var output: [UInt8] = []
    var rest = Array(text.utf8)[...]
    while let byte = rest.popFirst() {
      output.append(byte)
      let isImage = byte == UInt8(ascii: "!")
      guard isImage || (byte == UInt8(ascii: "&") && rest.first != byte) else { continue }
      let next = rest.drop(while: isImage ? isEmphasis : isInName)
      let name = rest[..<next.startIndex].filter(\.isASCIILetter)
      let isOtherEntity = next.first == UInt8(ascii: ";") && !name.elementsEqual("excl".utf8)
      if next.isEmpty || !(beginsPlainly(next) || isOtherEntity) { output += " ".utf8 }
    }
    return String(decoding: output, as: UTF8.self)
  }

  /// Returns the length of each run of three or more marks.
  static func fences(of mark: Unicode.Scalar, in text: String) -> [Int] {
    text.utf8.split { $0 != UInt8(ascii: mark) }.map(\.count).filter { $0 >= 3 }
  }

  /// Inserts a space between the two parts of each sequence, whatever the case of its letters. A `>` in the second
  /// part stands for the end of a name.
  static func separating(_ sequences: [(String, String)], in text: String) -> String {
    var output: [UInt8] = []
    var rest = Array(text.utf8)[...]
    while let byte = rest.popFirst() {
      output.append(byte)
      guard !byte.isAlphanumeric(or: " ") else { continue }
      let isBetween = sequences.contains { first, second in
        first.utf8.last == byte && output.reversed().starts(with: first.utf8.reversed())
          && rest.starts(with: second.utf8, by: matches)
      }
      if isBetween { output.append(UInt8(ascii: " ")) }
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
    return startsWithLetter(text) || #" \#t\#n=/().,?:"'-$}"#.utf8.contains(first)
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

  /// Front ends remove these marks, and keep what they surround.
  private static func isEmphasis(_ byte: UInt8) -> Bool { "*_~`\\".utf8.contains(byte) }

  /// Whether a byte can be in the name of an entity, which can stand for the `!` of an image.
  private static func isInName(_ byte: UInt8) -> Bool { isAlphanumeric(byte) || isEmphasis(byte) }

  private static func matches(_ byte: UInt8, _ wanted: UInt8) -> Bool {
    if wanted == UInt8(ascii: ">") { return !isAlphanumeric(byte) }
    return (byte.isASCIILetter ? byte | 0x20 : byte) == wanted
  }

  private static func isSpace(_ byte: UInt8) -> Bool { byte <= UInt8(ascii: " ") }

  private static func starts(_ text: ArraySlice<UInt8>, with word: String) -> Bool {
    text.lazy.map { $0 | 0x20 }.starts(with: word.utf8)
  }
}
