import Core
import LLMProtocols

/// Finds what could make Open WebUI 0.12 take the content of a fenced code block for prose.
///
/// Its Markdown parser has constructs that reach across a fence. Its notifications and previews pair any three
/// backticks. Its server cuts an answer at tags such as `<think>`, even within a block.
struct FenceHazards: Sendable {
  /// A construct that prose has begun can end in code, whose rest is then prose.
  private static let constructs = [
    ("$$", "$$"), ("\\[", "\\]"), ("\\begin{equation}", "\\end{equation}"), (":::", ":::"),
  ]
  /// These begin a block of HTML or a link's title, which almost any code would end. Prose does without them.
  private static let blockStarts = [
    ("<", "!"), ("<", "?"), ("<", "pre"), ("<", "textarea"), ("]", ":"),
  ]
  /// What the server cuts at, or the page removes with all that follows. A `>` at the end stands for the end of a name.
  private static let tags =
    ["think>", "thinking>", "thought>", "reason>", "reasoning>", "code_interpreter>", "details"]
    .flatMap { [("<", $0), ("<", "/" + $0)] }
    + [("<", "|begin_of_"), ("<", "|end_of_"), ("◁", "think"), ("◁", "/think")]
  /// After an unpaired backtick, the page takes code for prose when it removes citations such as `[1]`.
  private static let citations = (0...9).map { "[\($0)" }

  /// Whether parsers can disagree on where a block is, from here to the end of the answer.
  var isAmbiguous = false
  /// What would end a construct that prose has begun.
  private var ends: Set<String> = []
  /// Whether a `[` is open, which `]:` would make the label of a link.
  private var hasOpenLabel = false

  /// Returns the line without the starts of those constructs that cannot be followed.
  mutating func read(prose line: String) -> String {
    let uncited = Self.withoutCitations(line)
    for (start, end) in Self.constructs
    where [line, uncited].contains(where: { $0.containsBytes(of: start) }) {
      ends.insert(end)
    }
    if !line.utf8.count(where: { $0 == UInt8(ascii: "`") }).isMultiple(of: 2) {
      ends.formUnion(Self.citations + ["]:"])
    }
    var previous: UInt8 = 0
    for byte in uncited.utf8 {
      if byte == UInt8(ascii: "[") { hasOpenLabel = true }
      if byte == UInt8(ascii: "]"), previous != UInt8(ascii: "\\") { hasOpenLabel = false }
      previous = byte
    }
    if Self.mayHaveFence(line, of: "`") || Self.mayHaveFence(line, of: "~") { isAmbiguous = true }
    return Self.separating(Self.blockStarts + Self.tags, in: line)
  }

  /// Returns the content of a block without the tags that take effect even there.
  mutating func read(code: String) -> String {
    let endsLabel = hasOpenLabel && code.containsBytes(of: "]:")
    if endsLabel || ends.contains(where: code.containsBytes(of:))
      || Self.mayHaveFence(code, of: "`")
    {
      isAmbiguous = true
    }
    return Self.separating(Self.tags, in: Markup.withoutNulls(code))
  }

  /// Removes what could be a citation such as `[1, 2]`, with the white space before it, as the page can.
  private static func withoutCitations(_ line: String) -> String {
    var output: [UInt8] = []
    var start: Int?
    for byte in line.utf8 {
      if output.last == UInt8(ascii: "["), start == nil, "0123456789".utf8.contains(byte) {
        start = output.count - 1
      }
      output.append(byte)
      guard byte == UInt8(ascii: "]"), let index = start.take() else { continue }
      output.removeSubrange(index...)
      while output.last.map({ $0 <= UInt8(ascii: " ") || $0 >= 0x80 }) == true {
        output.removeLast()
      }
    }
    return String(decoding: output, as: UTF8.self)
  }

  /// Whether a text has three marks in a row, if emoji are left out. Notifications remove those first.
  private static func mayHaveFence(_ text: String, of mark: Unicode.Scalar) -> Bool {
    var count = 0
    let scalars = Array(text.unicodeScalars)
    for (index, scalar) in scalars.enumerated() {
      // A keycap begins with a digit or a sign.
      let isKeycap = scalars.dropFirst(index + 1).first == "\u{FE0F}"
      let isRemoved =
        scalar.isASCII ? isKeycap : scalar.properties.isEmoji || !scalar.properties.isAlphabetic
      count = scalar == mark ? count + 1 : isRemoved ? count : 0
      if count == 3 { return true }
    }
    return false
  }

  /// Inserts a space between the two parts of each sequence, whatever the case of its letters.
  private static func separating(_ sequences: [(String, String)], in text: String) -> String {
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

  private static func matches(_ byte: UInt8, _ wanted: UInt8) -> Bool {
    if wanted == UInt8(ascii: ">") { return !byte.isAlphanumeric(or: "_") }
    return (byte.isASCIILetter ? byte | 0x20 : byte) == wanted
  }
}
