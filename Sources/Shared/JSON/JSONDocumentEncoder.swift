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
    // `isEscaped` may be true without an escape. The string is then only slower to read.
    tape.append(JSONTapeEntry(kind: value.kind, isEscaped: true, start: UInt32(writer.nextOffset)))
    switch value {
    case .array(let elements):
      writer.beginArray()
      for element in elements { encode(element) }
      writer.endArray()
    case .object(let object):
      writer.beginObject()
      for (key, value) in object.members {
        encode(key: key)
        encode(value)
      }
      writer.endObject()
    case .string(let text):
      writer.string(text)
      tape[index].isEscaped = writer.bytes.count - Int(tape[index].start) > text.utf8.count + 2
    default: value.write(to: &writer)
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

extension JSONValue {
  fileprivate var kind: JSONTapeEntry.Kind {
    switch self {
    case .null: .null
    case .bool: .bool
    case .number: .number
    case .string, .escapedString: .string
    case .array: .array
    case .object: .object
    }
  }
}
