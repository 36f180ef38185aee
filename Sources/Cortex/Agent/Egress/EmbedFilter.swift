/// Changes streamed Markdown so that a front end loads nothing when it renders it. The URL of an image
/// would otherwise carry private text to any host.
///
/// It inserts a space into the start of each image, and of each HTML tag that could load something,
/// and turns diagrams into plain code. Code blocks are changed too, because parsers disagree on where
/// they end.
struct EmbedFilter: Sendable {
  /// They can load something without any attribute. Open WebUI takes their content for a URL.
  private static let activeTags = [
    "script", "style", "video", "audio", "iframe", "embed", "object",
  ]
  /// Front ends draw these code blocks, which can refer to images and data.
  private static let diagrams = ["mermaid", "vega"]

  private var unfinishedLine: [UInt8] = []

  /// Returns the lines that `text` completes, and keeps the rest.
  mutating func add(_ text: String) -> String {
    let bytes = Array(text.utf8)
    let end = bytes.lastIndex(of: UInt8(ascii: "\n")).map { $0 + 1 } ?? 0
    unfinishedLine += bytes[..<end]
    let lines = end == 0 ? "" : finish()
    unfinishedLine += bytes[end...]
    return lines
  }

  /// Returns what `add` has kept.
  mutating func finish() -> String {
    defer { unfinishedLine = [] }
    return Self.filter(unfinishedLine)
  }

  /// Filters a complete text.
  static func filter(_ bytes: [UInt8]) -> String {
    var output: [UInt8] = []
    for (index, byte) in bytes.enumerated() {
      output.append(byte)
      let rest = bytes[(index + 1)...]
      switch Unicode.Scalar(byte) {
      // Front ends remove tags such as <think>, which would join what surrounds them.
      case "!" where rest.first.map("[<".utf8.contains) == true,
        "<" where couldLoad(tag: rest):
        output += " ".utf8
      case "`", "~":
        let info = rest.drop { isSpace($0) && $0 != UInt8(ascii: "\n") }
        let isFence = output.suffix(3).elementsEqual([byte, byte, byte])
        if isFence, diagrams.contains(where: { starts(info, with: $0) }) { output += "text ".utf8 }
      default: break
      }
    }
    return String(decoding: output, as: UTF8.self)
  }

  /// Whether the text after a `<` starts a tag that has attributes, or may get them.
  private static func couldLoad(tag text: ArraySlice<UInt8>) -> Bool {
    guard let first = text.first, ("a"..."z").contains(Unicode.Scalar(first | 0x20)) else {
      return false
    }
    let end = text.prefix(64).first { isSpace($0) || "/><".utf8.contains($0) }
    return end != UInt8(ascii: ">") || activeTags.contains { starts(text, with: $0) }
  }

  private static func isSpace(_ byte: UInt8) -> Bool { byte <= UInt8(ascii: " ") }

  private static func starts(_ text: ArraySlice<UInt8>, with word: String) -> Bool {
    text.lazy.map { $0 | 0x20 }.starts(with: word.utf8)
  }
}
