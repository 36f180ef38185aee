package import JSON

/// The contents of a JSON string, still escaped.
///
/// Streamed text is concatenated and forwarded in this form, without decoding. That also rejoins
/// surrogate pairs that a provider split across chunks.
package struct RawText: Sendable, Hashable {
  package private(set) var bytes: [UInt8] = []

  package init() {}

  package init(_ text: String) {
    var writer = JSONWriter(reserving: text.utf8.count + 2)
    writer.string(text)
    bytes = Array(writer.bytes.dropFirst().dropLast())
  }

  /// The contents of a string node. Other nodes are empty.
  init(_ string: JSONNode) { bytes = Array(string.rawContents) }

  /// The contents of a string node that is complete, so that an unpaired surrogate can be replaced.
  init?(complete string: JSONNode) {
    guard let contents = string.escapedString else { return nil }
    bytes = contents
  }

  /// The JSON text of any node.
  init(json value: JSONNode) { bytes = value.escapedRawBytes }

  /// The contents of a string, or the JSON text of an object, which some servers send instead.
  init(stringOrObject node: JSONNode?) {
    if let node { self = node.isObject ? RawText(json: node) : RawText(node) }
  }

  package var isEmpty: Bool { bytes.isEmpty }

  /// Appends the contents of a string node. Other nodes are ignored.
  package mutating func append(_ string: JSONNode) {
    bytes.append(contentsOf: string.rawContents)
  }

  package mutating func append(_ text: RawText) { bytes.append(contentsOf: text.bytes) }

  package var decoded: String { value.string ?? "" }

  /// The text as a string value, which is encoded without escaping it again.
  var value: JSONValue { .escapedString(bytes) }

  /// Whether the text is empty or only whitespace.
  var isBlank: Bool {
    let startsVisibly = bytes.first.map { $0 > 0x20 && $0 < 0x7F && $0 != UInt8(ascii: "\\") }
    return startsVisibly != true && decoded.allSatisfy(\.isWhitespace)
  }

  /// Whether the text starts with `prefix`. It is decoded only if an escape could hide a match.
  func hasPrefix(_ prefix: String) -> Bool {
    let difference = zip(bytes, prefix.utf8).first { $0 != $1 }
    return (difference == nil || difference?.0 == UInt8(ascii: "\\")) && decoded.hasPrefix(prefix)
  }

  /// The text as a JSON string, with quotes.
  package var quoted: [UInt8] { [UInt8(ascii: "\"")] + bytes + [UInt8(ascii: "\"")] }
}

extension RawText: ExpressibleByStringInterpolation {
  package init(stringLiteral text: String) { self.init(text) }
}

extension [RawText] {
  /// - Parameter separator: It is escaped only if there is something to separate.
  func joined(separator: String) -> RawText {
    guard count > 1 else { return first ?? RawText() }
    let separator = RawText(separator)
    return dropFirst().reduce(into: self[0]) { joined, text in
      joined.append(separator)
      joined.append(text)
    }
  }
}

extension JSONNode {
  /// The length of `rawContents`.
  var rawContentsCount: Int { isString ? byteCount - 2 : 0 }

  /// The escaped contents of a string, without quotes. Empty for other values.
  package var rawContents: ArraySlice<UInt8> {
    let raw = rawBytes
    return raw.first == UInt8(ascii: "\"") ? raw.dropFirst().dropLast() : []
  }
}

extension JSONWriter {
  package mutating func rawText(_ text: RawText) { ascii(text.bytes) }

  mutating func field(_ name: String, _ text: RawText) {
    key(name)
    rawText(text)
  }
}
