/// Reads ahead in a line as a notification of Open WebUI 0.12 would show it.
///
/// A notification removes emoji, code blocks, emphasis and the targets of links, and renders the rest as Markdown.
/// Characters that are apart in an answer can therefore become an image there.
struct UndecoratedText {
  enum Next: Equatable {
    case scalar(Unicode.Scalar)
    /// Something begins whose end is out of sight, so anything can follow.
    case unknown
    case end
  }

  /// Bounds the work for each character that looks ahead.
  private static let maximumLength = 2048

  private(set) var rest: ArraySlice<Unicode.Scalar>
  private let isCut: Bool

  init(_ text: ArraySlice<Unicode.Scalar>) {
    rest = text.prefix(Self.maximumLength)
    isCut = text.count > Self.maximumLength
  }

  mutating func next() -> Next {
    while true {
      let next = nextWithoutMarks()
      guard next == .scalar("]") else { return next }
      switch nextWithoutMarks() {
      case .scalar("("): guard skip(through: ")") else { return .unknown }
      case .scalar("["): guard skip(through: "]") else { return .unknown }
      case .unknown: return .unknown
      case .scalar, .end: return next
      }
    }
  }

  /// Consumes `text` if the line continues with it as it is written.
  mutating func skip(_ text: String) -> Bool {
    guard rest.starts(with: text.unicodeScalars) else { return false }
    rest = rest.dropFirst(text.unicodeScalars.count)
    return true
  }

  /// Whether the text can begin with one of the words, whatever the case of its letters.
  ///
  /// - Parameter words: In lower case. Zeros after `#` or `#x` are ignored, as in a character reference.
  mutating func mayBegin(with words: [String]) -> Bool {
    var read = ""
    while !words.contains(read) {
      guard words.contains(where: { $0.hasPrefix(read) }) else { return false }
      switch next() {
      // A link loses its bracket, and a footnote is removed whole.
      case .scalar("["): continue
      case .scalar("^"), .unknown: return true
      case .scalar("0") where read == "#" || read == "#x": continue
      case .scalar(let scalar): read += scalar.properties.lowercaseMapping
      case .end: return false
      }
    }
    return true
  }

  private mutating func nextWithoutMarks() -> Next {
    var backticks = 0
    while let scalar = rest.popFirst() {
      if scalar == "`" { backticks += 1 }
      if backticks == 3 { return .unknown }
      let isEmphasis = "*_~`\\".unicodeScalars.contains(scalar)
      if !isEmphasis, !Self.isInEmoji(scalar, before: rest.first) { return .scalar(scalar) }
    }
    return isCut ? .unknown : .end
  }

  /// Returns false if the line has no `end`, or if an earlier removal could take it away.
  private mutating func skip(through end: Unicode.Scalar) -> Bool {
    rest = rest.drop { $0 != end && $0 != "`" && $0 != "\n" }
    return rest.popFirst() == end
  }

  static func isInEmoji(_ scalar: Unicode.Scalar, before next: Unicode.Scalar?) -> Bool {
    // A keycap begins with a digit or a sign.
    if scalar.isASCII { return next == "\u{FE0F}" && scalar.properties.isEmoji }
    let properties = scalar.properties
    // A browser may know emoji that this Swift does not.
    return properties.isEmoji || properties.isDefaultIgnorableCodePoint || scalar == "\u{20E3}"
      || properties.generalCategory == .unassigned
  }
}
