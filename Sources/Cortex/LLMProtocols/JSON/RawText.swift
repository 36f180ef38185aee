package import JSON

/// The contents of a JSON string, still escaped.
///
/// Streamed text is concatenated and forwarded in this form, without decoding. That also rejoins
/// surrogate pairs that a provider split across chunks.
package struct RawText: Sendable, Hashable {
  package private(set) var bytes: [UInt8] = []

  package init() {}

  package init(_ text: String) { bytes = Array(JSONString(text).contents) }

  /// The contents of a string node. Other nodes are empty.
  init(_ string: JSONNode) { bytes = Array(string.rawContents) }

  /// The JSON text of any node.
  init(json value: JSONNode) { bytes = Array(JSONString(json: value).contents) }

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

  package var decoded: String { JSONString(escaped: bytes).decoded }
}

extension JSONNode {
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
