/// Assembles one JSON object from pieces of parsed documents and from new values.
///
/// It can also assemble the object's tape, so that the copied pieces need not be parsed again.
struct JSONSplicer {
  private static let noLimits = JSONDocument.Limits(bytes: .max, depth: .max, values: .max)

  private(set) var bytes: [UInt8] = []
  private(set) var tape: [JSONTapeEntry] = []
  private let recordsTape: Bool

  init(reserving capacity: Int, recordsTape: Bool) {
    self.recordsTape = recordsTape
    bytes.reserveCapacity(capacity)
  }

  mutating func beginObject() {
    if recordsTape { tape.append(JSONTapeEntry(kind: .object, start: UInt32(bytes.count))) }
    bytes.append(UInt8(ascii: "{"))
  }

  mutating func endObject() {
    bytes.append(UInt8(ascii: "}"))
    guard recordsTape else { return }
    tape[0].end = UInt32(bytes.count)
    tape[0].next = UInt32(tape.count)
  }

  /// Appends whitespace or punctuation.
  mutating func append(_ separator: ArraySlice<UInt8>) { bytes.append(contentsOf: separator) }

  /// Appends a key or a value. It is parsed only if the tape is recorded.
  mutating func append(value: [UInt8]) throws(JSONError) {
    guard recordsTape else { return bytes.append(contentsOf: value) }
    let source = try JSONDocument(parsing: value, limits: Self.noLimits).storage
    copy(value.indices, entries: source.tape.indices, from: source)
  }

  /// Appends a range of a document's text, and the tape entries of the values in it.
  mutating func copy(_ range: Range<Int>, entries: Range<Int>, from source: JSONStorage) {
    if recordsTape {
      let byteShift = bytes.count - range.lowerBound
      let indexShift = tape.count - entries.lowerBound
      for var entry in source.tape[entries] {
        entry.start = UInt32(Int(entry.start) + byteShift)
        entry.end = UInt32(Int(entry.end) + byteShift)
        entry.next = UInt32(Int(entry.next) + indexShift)
        tape.append(entry)
      }
    }
    bytes.append(contentsOf: source.bytes[range])
  }
}
