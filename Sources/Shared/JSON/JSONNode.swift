/// A value in a ``JSONDocument``. An accessor for a different JSON type returns nil.
///
/// It is an index into the document's tape: a flat array with the byte range of each key and value.
package struct JSONNode: Sendable {
  let storage: JSONStorage
  let index: Int

  private var entry: JSONTapeEntry { storage.tape[index] }

  package var isNull: Bool { entry.kind == .null }
  package var isObject: Bool { entry.kind == .object }
  package var isArray: Bool { entry.kind == .array }
  /// Whether this is a string. Unlike ``string``, it does not decode the contents.
  package var isString: Bool { entry.kind == .string }

  /// The exact bytes of the value in the input.
  package var rawBytes: ArraySlice<UInt8> {
    storage.bytes[Int(entry.start)..<Int(entry.end)]
  }

  /// The byte offset of the value in the input, for error messages.
  package var offset: Int { Int(entry.start) }

  /// The string with its escapes decoded; a lone surrogate becomes U+FFFD, as in Go.
  package var string: String? {
    guard entry.kind == .string else { return nil }
    let contents = rawBytes.dropFirst().dropLast()
    return entry.isEscaped
      ? JSONEscapes.unescape(contents) : String(decoding: contents, as: UTF8.self)
  }

  package var bool: Bool? {
    entry.kind == .bool ? storage.bytes[Int(entry.start)] == UInt8(ascii: "t") : nil
  }

  /// The number, if it has no fraction or exponent and fits in an `Int`.
  package var integer: Int? {
    entry.kind == .number ? Int(String(decoding: rawBytes, as: UTF8.self)) : nil
  }

  /// The text of a number, as it was sent.
  package var number: String? {
    entry.kind == .number ? String(decoding: rawBytes, as: UTF8.self) : nil
  }

  /// The values of an array; empty for any other kind.
  package var elements: [JSONNode] {
    children(of: .array).map { JSONNode(storage: storage, index: $0) }
  }

  /// The members of an object in the order in which they were sent; empty for any other kind.
  package var members: [(key: String, value: JSONNode)] {
    children(of: .object).map { key in
      (
        JSONNode(storage: storage, index: key).string ?? "",
        JSONNode(storage: storage, index: key + 1)
      )
    }
  }

  /// Returns the member `name`, or nil if it is missing or this is not an object.
  ///
  /// - Throws: ``JSONError/Kind/duplicateKey(_:)`` if the name occurs twice. Parsers disagree on
  ///   which value wins, so a decision based on either would be unsafe.
  package func field(_ name: String) throws(JSONError) -> JSONNode? {
    var found: Int?
    for key in children(of: .object) where isString(at: key, name) {
      if found != nil {
        throw JSONError(.duplicateKey(name), at: Int(storage.tape[key].start))
      }
      found = key + 1
    }
    return found.map { JSONNode(storage: storage, index: $0) }
  }

  /// Returns the value at a path of member names, or nil if one is missing.
  package func field(_ first: String, _ rest: String...) throws(JSONError) -> JSONNode? {
    var node = try field(first)
    for name in rest { node = try node?.field(name) }
    return node
  }

  /// The tape indices of the elements or keys, if this value is of `kind`.
  func children(of kind: JSONTapeEntry.Kind) -> JSONChildren {
    let entry = entry
    guard entry.kind == kind else { return JSONChildren(storage: storage, cursor: 0, end: 0) }
    return JSONChildren(
      storage: storage, cursor: index + 1, end: Int(entry.next), step: kind == .object ? 1 : 0)
  }

  /// Whether the key at a tape index is `text`, however it is escaped.
  func isString(at key: Int, _ text: String) -> Bool {
    let entry = storage.tape[key]
    if entry.isEscaped { return JSONNode(storage: storage, index: key).string == text }
    let length = Int(entry.end - entry.start) - 2
    guard length == text.utf8.count else { return false }
    let start = Int(entry.start) + 1
    var text = text
    return text.withUTF8 { text in
      storage.bytes.withUnsafeBufferPointer { $0[start..<start + length].elementsEqual(text) }
    }
  }
}

/// Walks over the direct children of a container.
struct JSONChildren: Sequence, IteratorProtocol {
  let storage: JSONStorage
  var cursor: Int
  let end: Int
  /// The number of tape entries before each value: 1 for a member's key, 0 for an element.
  var step = 0

  mutating func next() -> Int? {
    guard cursor < end else { return nil }
    let child = cursor
    cursor = Int(storage.tape[child + step].next)
    return child
  }
}
