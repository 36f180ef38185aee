/// Encodes a ``JSONValue`` and records its tape, so that the text need not be parsed to be read.
struct JSONDocumentEncoder {
  private var writer: JSONWriter
  private var tape: [JSONTapeEntry] = []

  init(reserving capacity: Int) {
    writer = JSONWriter(reserving: capacity)
    tape.reserveCapacity(JSONTapeEntry.expectedCount(forBytes: capacity))
  }

  var storage: JSONStorage { JSONStorage(bytes: writer.bytes, tape: tape) }

  mutating func encode(_ value: JSONValue) {
    let index = tape.count
    let start = writer.nextOffset
    func begin(_ kind: JSONTapeEntry.Kind) {
      tape.append(JSONTapeEntry(kind: kind, start: UInt32(start)))
    }
    switch value {
    case .null:
      begin(.null)
      writer.null()
    case .bool(let value):
      begin(.bool)
      writer.bool(value)
    case .number(let text):
      begin(.number)
      writer.raw(text.utf8)
    case .string(let text):
      begin(.string)
      writer.string(text)
      tape[index].isEscaped = writer.bytes.count - start > text.utf8.count + 2
    case .escapedString(let text):
      begin(.string)
      writer.string(escaped: text)
      // If it has no escape after all, it is only slower to read.
      tape[index].isEscaped = true
    case .array(let elements):
      begin(.array)
      writer.beginArray()
      for element in elements { encode(element) }
      writer.endArray()
    case .object(let object):
      begin(.object)
      writer.beginObject()
      for (key, value) in object.members {
        encode(key: key)
        encode(value)
      }
      writer.endObject()
    }
    tape[index].end = UInt32(writer.bytes.count)
    tape[index].next = UInt32(tape.count)
  }

  private mutating func encode(key: String) {
    let start = writer.nextOffset
    writer.key(key)
    let colon = writer.bytes.count - 1
    tape.append(
      JSONTapeEntry(
        kind: .string, isEscaped: colon - start > key.utf8.count + 2, start: UInt32(start),
        end: UInt32(colon), next: UInt32(tape.count + 1)))
  }
}
