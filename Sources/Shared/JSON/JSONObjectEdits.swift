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
  package mutating func set(_ name: String, to value: some Sequence<UInt8>) {
    change(name, to: Array(value))
  }

  package mutating func set(_ name: String, to value: String) {
    var writer = JSONWriter()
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

  /// Returns the bytes of the edited object. It finds members through the document's `tape`, which
  /// holds the byte range of each key and value.
  ///
  /// - Throws: ``JSONError/Kind/duplicateKey(_:)`` if a changed member occurs twice.
  package func applied() throws(JSONError) -> [UInt8] {
    let storage = object.storage
    let raw = object.rawBytes
    var output: [UInt8] = []
    output.reserveCapacity(
      raw.count + changes.reduce(0) { $0 + $1.name.utf8.count + ($1.value?.count ?? 0) + 4 })
    output.append(UInt8(ascii: "{"))
    var applied = changes.map { _ in false }
    var isFirst = true
    var firstSeparator = raw.startIndex..<raw.startIndex
    var end = raw.startIndex + 1
    for key in object.children(of: .object) {
      let keyStart = Int(storage.tape[key].start)
      let value = storage.tape[key + 1]
      let separator = end..<keyStart
      if end == raw.startIndex + 1 { firstSeparator = separator }
      end = Int(value.end)
      let index = changes.firstIndex { object.isString(at: key, $0.name) }
      if let index {
        if applied[index] { throw JSONError(.duplicateKey(changes[index].name), at: keyStart) }
        applied[index] = true
        if changes[index].value == nil { continue }
      }
      // The first remaining member takes the leading whitespace, which has no comma.
      output.append(contentsOf: storage.bytes[isFirst ? firstSeparator : separator])
      isFirst = false
      output.append(contentsOf: storage.bytes[keyStart..<Int(value.start)])
      if let index, let replacement = changes[index].value {
        output.append(contentsOf: replacement)
      } else {
        output.append(contentsOf: storage.bytes[Int(value.start)..<end])
      }
    }
    for (index, change) in changes.enumerated() where !applied[index] {
      guard let value = change.value else { continue }
      var writer = JSONWriter()
      writer.key(change.name)
      if !isFirst { output.append(UInt8(ascii: ",")) }
      isFirst = false
      output.append(contentsOf: writer.bytes)
      output.append(contentsOf: value)
    }
    if object.isObject {
      output.append(contentsOf: storage.bytes[end..<raw.endIndex])
    } else {
      output.append(UInt8(ascii: "}"))
    }
    return output
  }
}
