import Synchronization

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

  /// Encodes `value`. The result is that of parsing ``JSONValue/encoded``, but costs less.
  ///
  /// - Parameters:
  ///   - value: Its text must be shorter than 4 GiB.
  ///   - capacity: The expected length of the text in bytes.
  package init(encoding value: JSONValue, reserving capacity: Int = 256) {
    var encoder = JSONDocumentEncoder(reserving: capacity)
    encoder.encode(value)
    storage = encoder.storage
  }

  init(storage: JSONStorage) { self.storage = storage }

  /// The whole text, including any whitespace around the outermost value.
  package var bytes: [UInt8] { storage.bytes }

  /// The number of keys and values, as ``Limits/values`` counts them.
  package var valueCount: Int { storage.tape.count }

  /// The outermost value.
  package var root: JSONNode { JSONNode(storage: storage, index: 0) }
}

/// The text and the tape over it, shared by all nodes of a document.
final class JSONStorage: Sendable {
  let bytes: [UInt8]
  let tape: [JSONTapeEntry]
  /// Built when the first path is needed.
  let pathIndex = Mutex<JSONPathIndex?>(nil)

  init(bytes: [UInt8], tape: [JSONTapeEntry]) {
    self.bytes = bytes
    self.tape = tape
  }

  /// Returns the decoded string at a tape index.
  func string(at index: Int) -> String {
    let entry = tape[index]
    return withContents(of: entry) {
      entry.isEscaped ? JSONEscapes.unescape($0) : String(decoding: $0, as: UTF8.self)
    }
  }

  /// Returns the tape index of the key `name` in the object at a tape index.
  func key(_ name: String, inObjectAt object: Int) throws(JSONError) -> Int? {
    var found: Int?
    var key = object + 1
    let end = Int(tape[object].next)
    let length = name.utf8.count
    while key < end {
      if tape[key].mayHave(length: length), compareString(at: key, to: name) {
        if found != nil { throw JSONError(.duplicateKey(name), at: Int(tape[key].start)) }
        found = key
      }
      key = Int(tape[key + 1].next)
    }
    return found
  }

  /// Whether the string at a tape index is `text`, however it is escaped.
  func isString(at index: Int, _ text: String) -> Bool {
    tape[index].mayHave(length: text.utf8.count) && compareString(at: index, to: text)
  }

  /// - Precondition: The string is escaped, or as long as `text`.
  private func compareString(at index: Int, to text: String) -> Bool {
    let entry = tape[index]
    if entry.isEscaped { return string(at: index) == text }
    var text = text
    let start = Int(entry.start) + 1
    return text.withUTF8 { text in text.indices.allSatisfy { text[$0] == bytes[start + $0] } }
  }

  private func withContents<Result>(
    of string: JSONTapeEntry, _ body: (UnsafeBufferPointer<UInt8>) -> Result
  ) -> Result {
    bytes.withUnsafeBufferPointer {
      body(UnsafeBufferPointer(rebasing: $0[Int(string.start) + 1..<Int(string.end) - 1]))
    }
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
  /// Whether a string holds an escape for only one half of a surrogate pair.
  var hasUnpairedSurrogate = false
  /// The bytes of the value, with a string's quotes.
  var start: UInt32
  var end: UInt32 = 0
  /// The tape index after the value and all its children.
  var next: UInt32 = 0

  /// Whether a string can have this many bytes once it is decoded.
  func mayHave(length: Int) -> Bool { isEscaped || Int(end - start) - 2 == length }

  /// A small text has up to one value per six bytes. A large one is often mostly long strings.
  static func expectedCount(forBytes count: Int) -> Int { min(count / 6 + 8, 2048) }
}
