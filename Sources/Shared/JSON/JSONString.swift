/// A string in its escaped form, which can be written again without decoding it.
///
/// One that comes from a ``JSONNode`` is not a copy, so it keeps the document's text in memory.
package struct JSONString: Sendable {
  private let text: [UInt8]
  /// Where in `text` the contents are. Offsets of 32 bits keep ``JSONValue`` small.
  private let range: Range<UInt32>

  /// Escapes `string`.
  package init(_ string: String) {
    var string = string
    self = string.withUTF8 { Self(escaping: $0) }
  }

  /// Returns nil if `node` is not a string.
  ///
  /// Some parsers refuse a lone surrogate, so it becomes U+FFFD as in ``JSONNode/string``.
  package init?(_ node: JSONNode) {
    let entry = node.storage.tape[node.index]
    guard entry.kind == .string else { return nil }
    if entry.hasUnpairedSurrogate {
      self.init(node.storage.string(at: node.index))
    } else {
      self.init(node.storage.bytes, range: entry.start + 1..<entry.end - 1)
    }
  }

  /// Creates a string that holds the JSON text of `node`.
  package init(json node: JSONNode) {
    self = node.rawBytes.withUnsafeBufferPointer { Self(escaping: $0) }
  }

  /// - Parameter contents: What a valid JSON string has between its quotes.
  package init(escaped contents: [UInt8]) { self.init(contents, range: 0..<UInt32(contents.count)) }

  private init(escaping utf8: UnsafeBufferPointer<UInt8>) {
    var contents: [UInt8] = []
    if !utf8.isEmpty { contents.reserveCapacity(utf8.count + utf8.count / 4) }
    JSONEscapes.escape(utf8, into: &contents)
    self.init(escaped: contents)
  }

  private init(_ text: [UInt8], range: Range<UInt32>) {
    self.text = text
    self.range = range
  }

  package var isEmpty: Bool { range.isEmpty }

  /// The escaped bytes, without quotes.
  package var contents: ArraySlice<UInt8> { text[Int(range.lowerBound)..<Int(range.upperBound)] }

  /// The same string, without a reference to its document.
  package var copied: JSONString { JSONString(escaped: Array(contents)) }

  package var decoded: String { withContents(JSONEscapes.unescape) }

  func withContents<Result>(_ body: (UnsafeBufferPointer<UInt8>) -> Result) -> Result {
    text.withUnsafeBufferPointer {
      body(UnsafeBufferPointer(rebasing: $0[Int(range.lowerBound)..<Int(range.upperBound)]))
    }
  }

  /// Whether the string starts with `prefix`. It is decoded only if an escape could hide a match.
  ///
  /// - Parameter prefix: Text without backslashes.
  package func hasPrefix(_ prefix: String) -> Bool {
    guard let (byte, _) = zip(contents, prefix.utf8).first(where: { $0 != $1 }) else {
      return range.count >= prefix.utf8.count
    }
    return byte == UInt8(ascii: "\\") && decoded.utf8.starts(with: prefix.utf8)
  }

  /// Returns the parts before and after the first unescaped comma. Without one, `tail` is empty.
  package func splitAtComma() -> (head: JSONString, tail: JSONString) {
    guard let index = contents.firstIndex(of: UInt8(ascii: ",")) else { return (self, "") }
    let comma = UInt32(index)
    return (
      Self(text, range: range.lowerBound..<comma), Self(text, range: comma + 1..<range.upperBound)
    )
  }
}

extension JSONString: ExpressibleByStringInterpolation {
  package init(stringLiteral string: String) { self.init(string) }
}

extension [JSONString] {
  package func joined(separator: String = "") -> JSONString {
    guard count > 1 else { return first ?? "" }
    let separator = JSONString(separator).contents
    var contents: [UInt8] = []
    contents.reserveCapacity(reduce(0) { $0 + $1.contents.count + separator.count })
    for (index, string) in enumerated() {
      if index > 0 { contents += separator }
      contents += string.contents
    }
    return JSONString(escaped: contents)
  }
}
