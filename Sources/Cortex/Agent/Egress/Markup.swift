import Core

/// Recognizes what makes a front end load something when it renders Markdown: images, and HTML tags.
///
/// Each test takes the rest of a line. A space after the first character makes any of them plain text.
enum Markup {
  typealias Text = ArraySlice<Unicode.Scalar>

  /// These elements can load something without any attribute, or begin a preview.
  private static let activeTags = ["script", "style", "html"]
    .flatMap { [$0, "/" + $0] }
  /// Open WebUI takes the content of any tag that begins like this for a URL.
  private static let activePrefixes = ["video", "audio"].flatMap { [$0, "/" + $0] }
  /// A notification removes these tags, and nothing with them.
  private static let inlineTags =
    ["br>", "br/>", "br />"]
    + ["b", "i", "u", "em", "strong", "sub", "sup", "code", "kbd"].flatMap {
      ["\($0)>", "/\($0)>"]
    }

  /// Whether the text after a `!` can make it the start of an image.
  static func continuesImage(_ text: Text) -> Bool {
    var text = UndecoratedText(text)
    while true {
      switch text.next() {
      case .scalar("<"): guard inlineTags.contains(where: { text.skip($0) }) else { return true }
      case .scalar("{"): return text.rest.first == "{"
      case .scalar("&"): return text.mayBegin(with: ["lsqb;", "lbrack;", "#91", "#x5b"])
      case .scalar(let scalar): return scalar == "[" || scalar == "◁"
      case .unknown: return true
      case .end: return false
      }
    }
  }

  /// Whether the text after a `&` can make it stand for a `!`. Notifications decode it before they render Markdown.
  static func continuesExclamationMark(_ text: Text) -> Bool {
    var text = UndecoratedText(text)
    return text.mayBegin(with: ["excl;", "#33", "#x21"])
  }

  /// Whether the text after a `<` can make it a tag that loads something.
  ///
  /// - Parameter isRaw: Whether a browser may get the text as it is, as in a block of HTML. Elsewhere, Markdown
  ///   escapes whatever is not a well-formed tag.
  static func continuesLoadingTag(_ text: Text, isRaw: Bool) -> Bool {
    if text.starts(with: "{{".unicodeScalars) { return true }
    let isActive = activeTags.contains {
      starts(text, with: $0) && text.dropFirst($0.utf8.count).first?.isInName != true
    }
    if isActive || activePrefixes.contains(where: { text.starts(with: $0.unicodeScalars) }) {
      return true
    }
    // A browser moves the text of a malformed table, which can put a `!` before a link.
    var undecorated = UndecoratedText(text)
    if undecorated.mayBegin(with: ["table"]) {
      guard case .scalar(let next) = undecorated.next(), next.isASCIILetter else { return true }
    }
    guard text.first?.isASCIILetter == true, !isAutolink(text) else { return false }
    // Only an attribute with a value loads anything. The other characters begin what a front end may remove.
    let attributes = text.drop { $0 > " " && $0.isASCII && !"/><[{".unicodeScalars.contains($0) }
    if attributes.first(where: "><=[{◁".unicodeScalars.contains) == ">" { return false }
    let afterName = text.first { !$0.isInName && $0 != "-" } ?? " "
    return isRaw || !#".,;()]}^$`'"+*=|&<\"#.unicodeScalars.contains(afterName)
  }

  /// Whether the text after a `<` is a URL and its `>`, in which no browser would find an attribute.
  static func isAutolink(_ text: Text) -> Bool {
    guard ["http://", "https://", "mailto:"].contains(where: { starts(text, with: $0) }) else {
      return false
    }
    let url = text.prefix { $0.isASCII && $0 > " " && !"<>[{".unicodeScalars.contains($0) }
    // In a tag, each `/` begins an attribute.
    let hasAttribute = url.split(separator: "/").contains {
      $0.first { !$0.isASCIILetter } == "="
    }
    return text[url.endIndex...].first == ">" && !hasAttribute
  }

  /// Returns the text before a fence in a form in which a notification finds no image. Notifications show no HTML.
  static func withoutImages(_ text: String) -> String {
    var output = String.UnicodeScalarView()
    var rest = Array(text.unicodeScalars + "```".unicodeScalars)[...]
    while rest.count > 3, let scalar = rest.popFirst() {
      output.append(scalar)
      switch scalar {
      case "!" where continuesImage(rest), "&" where continuesExclamationMark(rest):
        output.append(" ")
      default: break
      }
    }
    return String(output)
  }

  /// Whether a line of the text could underline a heading.
  static func hasUnderline(_ text: String) -> Bool {
    let variants = text + "\n" + PageEdits.withoutCitations(text)
    return variants.utf8.split(whereSeparator: "\r\n".utf8.contains).contains { line in
      let marks = line.filter { !" \t".utf8.contains($0) }
      return !marks.isEmpty && marks.allSatisfy("-=".utf8.contains)
    }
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

  /// Whether text starts with a word, whatever the case of its letters.
  static func starts(_ text: Text, with word: String) -> Bool {
    text.starts(with: word.utf8) { $0.isASCII && lowercased(UInt8(ascii: $0)) == $1 }
  }

  private static func matches(_ byte: UInt8, _ wanted: UInt8) -> Bool {
    wanted == UInt8(ascii: ">") ? !byte.isAlphanumeric(or: "_") : lowercased(byte) == wanted
  }

  private static func lowercased(_ byte: UInt8) -> UInt8 { byte.isASCIILetter ? byte | 0x20 : byte }
}

extension Unicode.Scalar {
  var isASCIILetter: Bool { isASCII && UInt8(ascii: self).isASCIILetter }

  /// Whether JavaScript's `\w` matches.
  var isInName: Bool { isASCII && UInt8(ascii: self).isAlphanumeric(or: "_") }
}
