import JSON

/// One value of a YAML text that is no block, as far as ``PlainYAML`` reads them.
struct YAMLScalar {
  private enum Style {
    case plain
    case single
    case double
    /// In brackets: read as JSON.
    case flow
  }

  private let style: Style
  /// Its last one.
  private var line: Int
  /// All its lines, without the spaces between them and comments behind them.
  private var text: Substring
  /// Whether its closing quote has come.
  private var isClosed = false

  /// - Parameter text: from its first character on to the end of the line.
  init(_ text: Substring, in line: Int) throws(PlainYAML.Fault) {
    self.line = line
    switch text.first {
    case "'": style = .single
    case "\"": style = .double
    case "{", "[": style = .flow
    case "&", "*", "!", "|", ">", "%", "@", "`":
      throw PlainYAML.Fault(
        line: line, reason: "a value that begins with \(text.prefix(1)) is not read")
    default:
      style = .plain
      guard try Self.key(of: text, in: line) == nil else {
        throw PlainYAML.Fault(line: line, reason: "a text with `: ` in it needs quotes")
      }
    }
    self.text = ""
    try add(text)
  }

  /// Takes a further line.
  /// - Returns: false if it cannot be part of this value.
  mutating func continues(with next: Substring, in line: Int) throws(PlainYAML.Fault) -> Bool {
    if isClosed { return false }
    if style == .plain, try Self.key(of: next, in: line) != nil { return false }
    // Empty ones are line breaks in a text, and comments end it.
    guard line == self.line + 1 else {
      throw PlainYAML.Fault(line: line, reason: "a text goes on behind an empty line or a comment")
    }
    self.line = line
    text += " "
    try add(next)
    return true
  }

  private mutating func add(_ part: Substring) throws(PlainYAML.Fault) {
    switch style {
    case .plain, .flow: text += Self.uncommented(part)
    case .single, .double:
      let quote: Character = style == .single ? "'" : "\""
      let start = text.isEmpty ? part.index(after: part.startIndex) : part.startIndex
      guard let end = Self.end(of: part[start...], quote) else {
        text += part.trimmed
        return
      }
      guard Self.uncommented(part[part.index(after: end)...]).isEmpty else {
        throw PlainYAML.Fault(line: line, reason: "there is more behind a closing quote")
      }
      text += part[...end]
      isClosed = true
    }
  }

  func value() throws(PlainYAML.Fault) -> JSONValue {
    switch style {
    case .plain:
      switch text {
      case "", "~", "null": return .null
      case "true": return .bool(true)
      case "false": return .bool(false)
      default: return .string(String(text))
      }
    case .single, .double:
      guard isClosed else { throw PlainYAML.Fault(line: line, reason: "a quote is not closed") }
      return .string(try Self.unquoted(text, in: line))
    case .flow:
      guard let value = try? JSONValue(parsing: String(text)) else {
        throw PlainYAML.Fault(line: line, reason: "what is in brackets is no JSON")
      }
      return value
    }
  }

  // MARK: Parts of lines

  /// The key with which a line begins, and what is behind its colon; nil: it begins with none.
  static func key(
    of text: Substring, in line: Int
  ) throws(PlainYAML.Fault) -> (key: String, rest: Substring)? {
    let key: String
    let colon: Substring.Index
    if let quote = text.first, quote == "'" || quote == "\"" {
      guard let end = end(of: text.dropFirst(), quote) else { return nil }
      colon = text[text.index(after: end)...].firstIndex { $0 != " " } ?? text.endIndex
      guard isColon(text, at: colon) else { return nil }
      key = try unquoted(text[...end], in: line)
    } else {
      if let first = text.first, "{[&*!|>%@`#".contains(first) { return nil }
      let plain = uncommented(text)
      guard let found = plain.indices.first(where: { isColon(plain, at: $0) }) else { return nil }
      colon = found
      key = String(text[..<colon].trimmed)
    }
    let rest = text[text.index(after: colon)...].drop { $0.isWhitespace }
    return (key, rest.hasPrefix("#") ? "" : rest)
  }

  /// Whether a colon is there that ends a key: one inside of a word, as in an address, does not.
  private static func isColon(_ text: Substring, at index: Substring.Index) -> Bool {
    guard index < text.endIndex, text[index] == ":" else { return false }
    let next = text.index(after: index)
    return next == text.endIndex || text[next].isWhitespace
  }

  /// Without a comment, which begins with `#` behind a space, and spaces at the end.
  private static func uncommented(_ text: Substring) -> Substring {
    var last: Character = " "
    for index in text.indices {
      if text[index] == "#", last.isWhitespace { return text[..<index].trimmed }
      last = text[index]
    }
    return text.trimmed
  }

  /// Where a quoted text ends that has begun before `text`.
  private static func end(of text: Substring, _ quote: Character) -> Substring.Index? {
    var index = text.startIndex
    while index < text.endIndex {
      let next = text.index(after: index)
      let isPair =
        quote == "\""
        ? text[index] == "\\" : text[index] == quote && next < text.endIndex && text[next] == quote
      if isPair {
        guard next < text.endIndex else { return nil }
        index = text.index(after: next)
      } else if text[index] == quote {
        return index
      } else {
        index = next
      }
    }
    return nil
  }

  private static func unquoted(
    _ text: Substring, in line: Int
  ) throws(PlainYAML.Fault) -> String {
    if text.first == "'" { return String(text.dropFirst().dropLast().replacing("''", with: "'")) }
    // Its escapes are those of JSON and a few that nobody writes.
    guard let value = try? JSONValue(parsing: String(text)).string else {
      throw PlainYAML.Fault(
        line: line, reason: "a quoted text has an escape that JSON does not know")
    }
    return value
  }
}

extension Substring {
  /// Without spaces at both ends.
  fileprivate var trimmed: Substring {
    var text = drop { $0.isWhitespace }
    while text.last?.isWhitespace == true { text.removeLast() }
    return text
  }
}
