/// A set of changes to the members of a parsed object. Everything else keeps its exact bytes,
/// including order and whitespace.
///
/// To change a nested member, edit the inner object and set the outer member to the result.
package struct JSONObjectEdits: Sendable {
  private let object: JSONNode
  /// The changes in the order they were made. A nil value removes the member.
  private var changes: [(name: String, value: [UInt8]?)] = []

  /// Starts editing `object`. A value of another type is treated as an empty object.
  package init(_ object: JSONNode) { self.object = object }

  package var isEmpty: Bool { changes.isEmpty }

  /// Replaces the value of `name`, or adds the member at the end.
  ///
  /// - Parameter value: one complete JSON value.
  @specialized(where Bytes == [UInt8])
  package mutating func set<Bytes: Sequence<UInt8>>(_ name: String, to value: Bytes) {
    change(name, to: Array(value))
  }

  package mutating func set(_ name: String, to value: String) {
    var writer = JSONWriter(reserving: value.utf8.count + 2)
    writer.string(value)
    change(name, to: writer.bytes)
  }

  /// Removes the member with its comma; does nothing if there is none.
  package mutating func remove(_ name: String) { change(name, to: nil) }

  private mutating func change(_ name: String, to value: [UInt8]?) {
    if let index = changes.firstIndex(where: { $0.name == name }) {
      changes[index].value = value
    } else {
      changes.append((name, value))
    }
  }

  /// Returns the bytes of the edited object.
  ///
  /// - Throws: ``JSONError/Kind/duplicateKey(_:)`` if a changed member occurs twice.
  package func applied() throws(JSONError) -> [UInt8] {
    var output = JSONSplicer(reserving: object.byteCount + addedByteCount, recordsTape: false)
    try write(to: &output)
    return output.bytes
  }

  /// Returns the edited object as a document. Only the new values are parsed.
  ///
  /// If the object is the root of its document, the whitespace around it is kept too.
  ///
  /// - Throws: ``JSONError/Kind/duplicateKey(_:)`` if a changed member occurs twice, or the error
  ///   in a new value.
  package func appliedAsDocument() throws(JSONError) -> JSONDocument {
    let text = object.storage.bytes
    let range = object.rawBytes.indices
    let outer = object.index == 0 ? text.indices : range
    var output = JSONSplicer(reserving: outer.count + addedByteCount, recordsTape: true)
    output.append(text[outer.lowerBound..<range.lowerBound])
    try write(to: &output)
    output.append(text[range.upperBound..<outer.upperBound])
    return JSONDocument(storage: JSONStorage(bytes: output.bytes, tape: output.tape))
  }

  private var addedByteCount: Int {
    changes.reduce(0) { $0 + $1.name.utf8.count + ($1.value?.count ?? 0) + 4 }
  }

  private func write(to output: inout JSONSplicer) throws(JSONError) {
    let storage = object.storage
    output.beginObject()
    var applied = changes.map { _ in false }
    var isFirst = true
    var firstSeparator = 0..<0
    var end = object.offset + 1
    for key in object.children(of: .object) {
      let keyStart = Int(storage.tape[key].start)
      let separator = end..<keyStart
      if key == object.index + 1 { firstSeparator = separator }
      end = Int(storage.tape[key + 1].end)
      let index = changes.indices.first { storage.isString(at: key, changes[$0].name) }
      if let index {
        if applied[index] { throw JSONError(.duplicateKey(changes[index].name), at: keyStart) }
        applied[index] = true
        if changes[index].value == nil { continue }
      }
      // The first remaining member takes the leading whitespace, which has no comma.
      output.append(storage.bytes[isFirst ? firstSeparator : separator])
      isFirst = false
      let value = storage.tape[key + 1]
      if let index, let replacement = changes[index].value {
        output.copy(keyStart..<Int(value.start), entries: key..<key + 1, from: storage)
        try output.append(value: replacement)
      } else {
        output.copy(keyStart..<end, entries: key..<Int(value.next), from: storage)
      }
    }
    for (index, change) in changes.enumerated() where !applied[index] {
      guard let value = change.value else { continue }
      if !isFirst { output.append([UInt8(ascii: ",")]) }
      isFirst = false
      try output.append(value: JSONValue.string(change.name).encoded)
      output.append([UInt8(ascii: ":")])
      try output.append(value: value)
    }
    if object.isObject { output.append(storage.bytes[end..<object.rawBytes.endIndex - 1]) }
    output.endObject()
  }
}
