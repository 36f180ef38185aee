package import JSON

/// A text in the escaped form in which it stood between the quotes of a JSON string.
///
/// Texts of a stream are put together and sent on in this form, without being decoded and encoded
/// again. It also mends what a provider cut in half, such as the two escapes of a surrogate pair.
package struct RawText: Sendable, Hashable {
  package private(set) var bytes: [UInt8] = []

  package init() {}

  package init(_ text: String) {
    var writer = JSONWriter(reserving: text.utf8.count + 2)
    writer.string(text)
    bytes = Array(writer.bytes.dropFirst().dropLast())
  }

  package var isEmpty: Bool { bytes.isEmpty }

  /// Appends the contents of a string; of any other kind of value, nothing.
  package mutating func append(_ string: JSONNode) {
    bytes.append(contentsOf: string.rawContents)
  }

  package mutating func append(_ text: RawText) { bytes.append(contentsOf: text.bytes) }

  /// The text itself.
  package var decoded: String {
    guard bytes.contains(UInt8(ascii: "\\")) else { return String(decoding: bytes, as: UTF8.self) }
    let document = try? JSONDocument(parsing: quoted, limits: .init(bytes: .max))
    return document?.root.string ?? ""
  }

  /// The JSON string.
  package var quoted: [UInt8] { [UInt8(ascii: "\"")] + bytes + [UInt8(ascii: "\"")] }
}

extension JSONNode {
  /// What stands between the quotes of a string; empty for any other kind of value.
  package var rawContents: ArraySlice<UInt8> {
    let raw = rawBytes
    return raw.first == UInt8(ascii: "\"") ? raw.dropFirst().dropLast() : []
  }
}

extension JSONWriter {
  package mutating func rawText(_ text: RawText) { ascii(text.bytes) }
}
