import Synchronization

/// A value in a ``JSONDocument``. An accessor for a different JSON type returns nil.
///
/// It is an index into the document's tape: a flat array with the byte range of each key and value.
package struct JSONNode: Sendable {
  let storage: JSONStorage
  let index: Int

  private var entry: JSONTapeEntry { storage.tape[index] }

  /// The document that contains this value.
  package var document: JSONDocument { JSONDocument(storage: storage) }

  package var isNull: Bool { entry.kind == .null }
  package var isObject: Bool { entry.kind == .object }
  package var isArray: Bool { entry.kind == .array }
  /// Whether this is a string. Unlike ``string``, it does not decode the contents.
  package var isString: Bool { entry.kind == .string }

  /// The exact bytes of the value in the input.
  package var rawBytes: ArraySlice<UInt8> {
    storage.bytes[Int(entry.start)..<Int(entry.end)]
  }

  /// The length of ``rawBytes``.
  package var byteCount: Int { Int(entry.end - entry.start) }

  /// The byte offset of the value in the input, for error messages.
  package var offset: Int { Int(entry.start) }

  /// The member names and array positions that lead from the document's root to this value.
  ///
  /// The first call for a document indexes all its values. Later calls take one step per level.
  package var path: [String] {
    storage.pathIndex.withLock { cached in
      let pathIndex = cached ?? JSONPathIndex(storage)
      cached = pathIndex
      return pathIndex.path(to: self)
    }
  }

  /// The string with its escapes decoded; a lone surrogate becomes U+FFFD, as in Go.
  package var string: String? { entry.kind == .string ? storage.string(at: index) : nil }

  /// Whether this is the string `text`, however it is escaped. It is cheaper than ``string``.
  package func isString(_ text: String) -> Bool {
    entry.kind == .string && storage.isString(at: index, text)
  }

  package var bool: Bool? {
    entry.kind == .bool ? storage.bytes[Int(entry.start)] == UInt8(ascii: "t") : nil
  }

  /// The number, if it has no fraction or exponent and fits in an `Int`.
  package var integer: Int? { number.flatMap { Int($0) } }

  /// The text of a number, as it was sent.
  package var number: String? {
    entry.kind == .number ? String(decoding: rawBytes, as: UTF8.self) : nil
  }

  /// The number of elements of an array; 0 for any other kind.
  package var elementCount: Int { children(of: .array).count { _ in true } }

  /// The values of an array; empty for any other kind.
  package var elements: [JSONNode] {
    guard isArray else { return [] }
    var elements: [JSONNode] = []
    elements.reserveCapacity(elementCount)
    for child in children(of: .array) { elements.append(JSONNode(storage: storage, index: child)) }
    return elements
  }

  /// The members of an object in the order in which they were sent; empty for any other kind.
  package var members: [(key: String, value: JSONNode)] {
    guard isObject else { return [] }
    var members: [(key: String, value: JSONNode)] = []
    members.reserveCapacity(children(of: .object).count { _ in true })
    for key in children(of: .object) {
      members.append((storage.string(at: key), JSONNode(storage: storage, index: key + 1)))
    }
    return members
  }

  /// Returns at most the first `count` values of an array.
  package func firstElements(_ count: Int) -> [JSONNode] {
    children(of: .array).prefix(count).map { JSONNode(storage: storage, index: $0) }
  }

  /// Whether a value of an array satisfies `predicate`. Unlike ``elements``, it allocates nothing.
  package func containsElement(where predicate: (JSONNode) -> Bool) -> Bool {
    children(of: .array).contains { predicate(JSONNode(storage: storage, index: $0)) }
  }

  /// Adds up `term` for the values of an array. Unlike ``elements``, it allocates nothing.
  package func sumOfElements(_ term: (JSONNode) -> Int) -> Int {
    children(of: .array).reduce(0) { $0 + term(JSONNode(storage: storage, index: $1)) }
  }

  /// Whether a member of an object satisfies `predicate`. Unlike ``members``, it allocates nothing.
  package func containsMember(
    where predicate: (_ key: JSONNode, _ value: JSONNode) -> Bool
  ) -> Bool {
    children(of: .object).contains { key in
      predicate(JSONNode(storage: storage, index: key), JSONNode(storage: storage, index: key + 1))
    }
  }

  /// Returns the member `name`, or nil if it is missing or this is not an object.
  ///
  /// - Throws: ``JSONError/Kind/duplicateKey(_:)`` if the name occurs twice. Parsers disagree on
  ///   which value wins, so a decision based on either would be unsafe.
  package func field(_ name: String) throws(JSONError) -> JSONNode? {
    guard isObject, let key = try storage.key(name, inObjectAt: index) else { return nil }
    return JSONNode(storage: storage, index: key + 1)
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
    return JSONChildren(
      storage: storage, cursor: index + 1, end: entry.kind == kind ? Int(entry.next) : 0,
      step: kind == .object ? 1 : 0)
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
