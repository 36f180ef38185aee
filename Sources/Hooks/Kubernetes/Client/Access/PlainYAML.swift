import JSON

/// Reads the YAML that programs write into kubeconfig files: blocks of mappings and sequences with plain
/// and quoted texts, which may go on in further lines.
///
/// The full language would bring full Foundation into a service, for files that use none of it. What is
/// not read (anchors, tags, texts with `|` and `>`, collections in brackets that are no JSON) is refused
/// with its line.
struct PlainYAML {
  struct Fault: Error {
    /// From 1.
    let line: Int
    let reason: String
  }

  struct Line {
    let number: Int
    /// How many spaces are in front of `text`.
    var indent: Int
    /// Not empty, and no comment.
    var text: Substring
  }

  private static let deepest = 32

  private var lines: ArraySlice<Line>
  private var depth = 0

  /// Reads one document. Plain texts are strings but for `true`, `false` and `null`.
  static func parse(_ text: String) throws(Fault) -> JSONValue {
    var lines: [Line] = []
    for (index, line) in text.split(omittingEmptySubsequences: false, whereSeparator: \.isNewline)
      .enumerated()
    {
      let content = line.drop { $0 == " " }
      if content.allSatisfy(\.isWhitespace) || content.hasPrefix("#") { continue }
      if line.hasPrefix("---"), lines.isEmpty, content.dropFirst(3).allSatisfy(\.isWhitespace) {
        continue
      }
      guard !line.hasPrefix("---"), !line.hasPrefix("...") else {
        throw Fault(line: index + 1, reason: "there is more than one document")
      }
      guard !content.hasPrefix("\t") else {
        throw Fault(line: index + 1, reason: "a tab is no indentation")
      }
      lines.append(Line(number: index + 1, indent: line.count - content.count, text: content))
    }
    var reader = PlainYAML(lines: lines[...])
    guard let first = lines.first else { return .null }
    let value = try reader.block(at: first.indent)
    if let rest = reader.lines.first { throw reader.misplaced(rest) }
    return value
  }

  // MARK: Blocks

  /// What begins in the next line, which has this indentation.
  private mutating func block(at indent: Int) throws(Fault) -> JSONValue {
    guard let line = lines.first else { return .null }
    depth += 1
    defer { depth -= 1 }
    guard depth <= Self.deepest else {
      throw Fault(line: line.number, reason: "it is nested more than \(Self.deepest) deep")
    }
    return line.isItem ? try sequence(at: indent) : try mapping(at: indent)
  }

  private mutating func mapping(at indent: Int) throws(Fault) -> JSONValue {
    var object = JSONObject()
    while let line = lines.first, line.indent == indent, !line.isItem {
      guard let (key, rest) = try YAMLScalar.key(of: line.text, in: line.number) else {
        throw Fault(line: line.number, reason: "there is no `name: value`")
      }
      guard object[key] == nil else { throw Fault(line: line.number, reason: "\(key) comes twice") }
      lines.removeFirst()
      if !rest.isEmpty {
        object[key] = try scalar(rest, of: line)
      } else if let next = lines.first, next.indent > indent || next.indent == indent && next.isItem
      {
        // The items of a sequence need not stand further in than its name.
        object[key] = try block(at: next.indent)
      } else {
        object[key] = .null
      }
    }
    if let line = lines.first, line.indent > indent { throw misplaced(line) }
    return .object(object)
  }

  private mutating func sequence(at indent: Int) throws(Fault) -> JSONValue {
    var items: [JSONValue] = []
    while let line = lines.first, line.indent == indent, line.isItem {
      let rest = line.text.dropFirst().drop { $0 == " " }
      var inner = line
      inner.indent += line.text.count - rest.count
      inner.text = rest
      let key = try YAMLScalar.key(of: rest, in: line.number)
      if rest.isEmpty || rest.hasPrefix("#") {
        lines.removeFirst()
        if let next = lines.first, next.indent > indent {
          items.append(try block(at: next.indent))
        } else {
          items.append(.null)
        }
      } else if inner.isItem || key != nil {
        // A block that begins behind the dash.
        lines[lines.startIndex] = inner
        items.append(try block(at: inner.indent))
      } else {
        lines.removeFirst()
        items.append(try scalar(rest, of: line))
      }
    }
    if let line = lines.first, line.indent > indent { throw misplaced(line) }
    return .array(items)
  }

  /// A text that begins in `line`, which was taken, and goes on in those that stand further in.
  private mutating func scalar(_ first: Substring, of line: Line) throws(Fault) -> JSONValue {
    var scalar = try YAMLScalar(first, in: line.number)
    while let next = lines.first, next.indent > line.indent {
      guard try scalar.continues(with: next.text, in: next.number) else { throw misplaced(next) }
      lines.removeFirst()
    }
    return try scalar.value()
  }

  private func misplaced(_ line: Line) -> Fault {
    Fault(line: line.number, reason: "its indentation fits nothing above it")
  }
}

extension PlainYAML.Line {
  /// Whether an item of a sequence begins here.
  fileprivate var isItem: Bool { text == "-" || text.hasPrefix("- ") }
}
