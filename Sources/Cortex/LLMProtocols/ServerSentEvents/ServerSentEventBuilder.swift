import Core

/// Collects the fields of the server-sent event that ``ServerSentEventParser`` is reading.
struct ServerSentEventBuilder: Sendable {
  /// The ID of the last complete event that had one.
  private(set) var lastEventID = ""

  private var data: [UInt8] = []
  private var name = ""
  private var id: String?

  /// The size of the fields so far.
  var bytes: Int { data.count + name.utf8.count + (id?.utf8.count ?? 0) }

  /// Adds a field and ignores unknown ones. Returns the milliseconds of a valid `retry` field.
  mutating func add(
    _ field: UnsafeBufferPointer<UInt8>, _ value: UnsafeBufferPointer<UInt8>
  ) -> Int? {
    if field.elementsEqual("data".utf8) {
      // Most events have one data line. Further lines use the array's amortized growth.
      if data.isEmpty { data.reserveCapacity(value.count + 1) }
      data.append(contentsOf: value)
      data.append(UInt8(ascii: "\n"))
    } else if field.elementsEqual("event".utf8) {
      name = String(decoding: value, as: UTF8.self)
    } else if field.elementsEqual("id".utf8) {
      // The standard ignores an ID with a NUL, which a header could not carry.
      if !value.contains(0) { id = String(decoding: value, as: UTF8.self) }
    } else if field.elementsEqual("retry".utf8), value.allSatisfy(\.isASCIIDigit) {
      return Int(String(decoding: value, as: UTF8.self))
    }
    return nil
  }

  /// Completes the event at a blank line. Without data there is no event, but its ID still applies.
  mutating func finish() -> ServerSentEvent? {
    if let id { lastEventID = id }
    id = nil
    defer { name = "" }
    guard !data.isEmpty else { return nil }
    data.removeLast()
    return ServerSentEvent(name: name, data: exchange(&data, with: []), id: lastEventID)
  }
}
