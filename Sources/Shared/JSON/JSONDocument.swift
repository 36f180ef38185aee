/// A validated JSON text that is read in place.
///
/// Parsing records where each value starts and ends in a flat array, called the tape as in
/// simdjson, and copies nothing. Reading a few fields of a large text is therefore cheap, and
/// unknown fields keep their exact bytes.
package struct JSONDocument: Sendable {
  /// Limits on the size in bytes, the nesting depth and the number of values.
  package struct Limits: Sendable {
    package var bytes: Int
    package var depth: Int
    package var values: Int

    package init(bytes: Int = 8 << 20, depth: Int = 128, values: Int = 1 << 20) {
      self.bytes = bytes
      self.depth = depth
      self.values = values
    }
  }

  let storage: JSONStorage

  /// Validates `bytes` against RFC 8259: exactly one value, with strings in valid UTF-8.
  ///
  /// Duplicate keys are detected later, by ``JSONNode/field(_:)``.
  package init(parsing bytes: [UInt8], limits: Limits = Limits()) throws(JSONError) {
    guard bytes.count <= limits.bytes, bytes.count < Int(UInt32.max) else {
      throw JSONError(.tooLong(limit: limits.bytes), at: limits.bytes)
    }
    var failure: JSONError?
    let tape = bytes.withUnsafeBufferPointer { buffer in
      var scanner = JSONScanner(bytes: buffer, limits: limits)
      do throws(JSONError) { try scanner.scan() } catch { failure = error }
      return scanner.tape
    }
    if let failure { throw failure }
    storage = JSONStorage(bytes: bytes, tape: tape)
  }

  /// The outermost value.
  package var root: JSONNode { JSONNode(storage: storage, index: 0) }
}

/// The text and the tape over it, shared by all nodes of a document.
final class JSONStorage: Sendable {
  let bytes: [UInt8]
  let tape: [JSONTapeEntry]

  init(bytes: [UInt8], tape: [JSONTapeEntry]) {
    self.bytes = bytes
    self.tape = tape
  }
}

/// One value. The children of a container follow it; a member of an object is two entries, its key
/// and its value.
struct JSONTapeEntry: Sendable {
  enum Kind: UInt8, Sendable {
    case null, bool, number, string, array, object
  }

  let kind: Kind
  /// Whether a string holds escapes.
  var isEscaped = false
  /// The bytes of the value, with a string's quotes.
  let start: UInt32
  var end: UInt32 = 0
  /// The tape index after the value and all its children.
  var next: UInt32 = 0
}
