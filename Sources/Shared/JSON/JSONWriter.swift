/// A streaming JSON encoder (RFC 8259) that allocates only its output.
///
/// It inserts commas and escapes strings. The caller must balance the `begin` and `end` calls and
/// write a key before each value of an object.
package struct JSONWriter: Sendable {
  /// The output so far, as valid UTF-8.
  package private(set) var bytes: [UInt8]

  /// Whether the next value or key follows a sibling and needs a comma first.
  private var needsComma = false

  /// Creates a writer with an initial capacity in bytes.
  package init(reserving capacity: Int = 0) {
    bytes = []
    bytes.reserveCapacity(capacity)
  }

  /// The output as text.
  package var string: String { String(decoding: bytes, as: UTF8.self) }

  /// Where in `bytes` the next key or value will start.
  var nextOffset: Int { bytes.count + (needsComma ? 1 : 0) }

  package mutating func beginObject() { open(UInt8(ascii: "{")) }
  package mutating func endObject() { close(UInt8(ascii: "}")) }
  package mutating func beginArray() { open(UInt8(ascii: "[")) }
  package mutating func endArray() { close(UInt8(ascii: "]")) }

  /// Writes the name of the member whose value comes next.
  package mutating func key(_ name: String) {
    separate()
    quote(name)
    bytes.append(UInt8(ascii: ":"))
    needsComma = false
  }

  package mutating func string(_ value: String) {
    separate()
    quote(value)
    needsComma = true
  }

  mutating func string(escaped value: JSONString) {
    separate()
    bytes.append(UInt8(ascii: "\""))
    value.withContents { bytes.append(contentsOf: $0) }
    bytes.append(UInt8(ascii: "\""))
    needsComma = true
  }

  /// Writes a string without escaping. The caller must know that none is needed.
  @specialized(where Bytes == [UInt8])
  @specialized(where Bytes == ArraySlice<UInt8>)
  @specialized(where Bytes == String.UTF8View)
  package mutating func ascii<Bytes: Sequence<UInt8>>(_ value: Bytes) {
    separate()
    bytes.append(UInt8(ascii: "\""))
    bytes.append(contentsOf: value)
    bytes.append(UInt8(ascii: "\""))
    needsComma = true
  }

  @specialized(where Value == Int)
  package mutating func integer<Value: BinaryInteger>(_ value: Value) {
    raw(value.description.utf8)
  }

  /// Writes a number. NaN and infinities become `null`.
  package mutating func double(_ value: Double) {
    raw(value.isFinite ? value.description.utf8 : "null".utf8)
  }

  package mutating func bool(_ value: Bool) { raw((value ? "true" : "false").utf8) }
  package mutating func null() { raw("null".utf8) }

  /// Writes bytes that are one complete JSON value already.
  @specialized(where Bytes == [UInt8])
  @specialized(where Bytes == ArraySlice<UInt8>)
  @specialized(where Bytes == String.UTF8View)
  package mutating func raw<Bytes: Sequence<UInt8>>(_ value: Bytes) {
    separate()
    bytes.append(contentsOf: value)
    needsComma = true
  }

  package mutating func field(_ name: String, _ value: String) {
    key(name)
    string(value)
  }

  @specialized(where Value == Int)
  package mutating func field<Value: BinaryInteger>(_ name: String, _ value: Value) {
    key(name)
    integer(value)
  }

  package mutating func field(_ name: String, _ value: Bool) {
    key(name)
    bool(value)
  }

  /// Writes a member whose value is an object that `body` fills.
  package mutating func object(_ name: String, _ body: (inout JSONWriter) -> Void) {
    key(name)
    object(body)
  }

  /// Writes an object that `body` fills.
  package mutating func object(_ body: (inout JSONWriter) -> Void) {
    beginObject()
    body(&self)
    endObject()
  }

  /// Writes a member whose value is an array that `body` fills.
  package mutating func array(_ name: String, _ body: (inout JSONWriter) -> Void) {
    key(name)
    beginArray()
    body(&self)
    endArray()
  }

  private mutating func open(_ bracket: UInt8) {
    separate()
    bytes.append(bracket)
    needsComma = false
  }

  private mutating func close(_ bracket: UInt8) {
    bytes.append(bracket)
    needsComma = true
  }

  private mutating func separate() {
    if needsComma { bytes.append(UInt8(ascii: ",")) }
  }

  private mutating func quote(_ text: String) {
    var text = text
    text.withUTF8 { utf8 in
      // Keys and other short strings rarely have escapes, and one append costs less than three.
      if utf8.count < ByteVector.count, !utf8.contains(where: JSONEscapes.isNeeded) {
        return bytes.append(addingCapacity: utf8.count + 2) { output in
          output.append(UInt8(ascii: "\""))
          for byte in utf8 { output.append(byte) }
          output.append(UInt8(ascii: "\""))
        }
      }
      bytes.append(UInt8(ascii: "\""))
      JSONEscapes.escape(utf8, into: &bytes)
      bytes.append(UInt8(ascii: "\""))
    }
  }
}
