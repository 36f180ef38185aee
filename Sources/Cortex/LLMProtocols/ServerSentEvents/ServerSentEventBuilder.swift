/// An event whose fields are still coming.
struct ServerSentEventBuilder: Sendable {
  /// The last id that came with a complete event.
  private(set) var lastEventID = ""

  private var data: [UInt8] = []
  private var name = ""
  private var id: String?

  /// What the fields so far add up to.
  var bytes: Int { data.count + name.utf8.count + (id?.utf8.count ?? 0) }

  /// Takes a field; unknown ones are ignored.
  ///
  /// - Returns: the time to wait before reconnecting, in milliseconds, if the field is about that.
  mutating func add(
    _ field: UnsafeBufferPointer<UInt8>, _ value: UnsafeBufferPointer<UInt8>
  ) -> Int? {
    if field.elementsEqual("data".utf8) {
      // Mostly there is one line. For more of them the array grows as it does best.
      if data.isEmpty { data.reserveCapacity(value.count + 1) }
      data.append(contentsOf: value)
      data.append(UInt8(ascii: "\n"))
    } else if field.elementsEqual("event".utf8) {
      name = String(decoding: value, as: UTF8.self)
    } else if field.elementsEqual("id".utf8) {
      // An id with a NUL is ignored, so that it can travel in a header.
      if !value.contains(0) { id = String(decoding: value, as: UTF8.self) }
    } else if field.elementsEqual("retry".utf8) {
      return Self.milliseconds(value)
    }
    return nil
  }

  /// Ends the event at an empty line. Without any data there is none, though its id counts.
  mutating func finish() -> ServerSentEvent? {
    if let id { lastEventID = id }
    id = nil
    defer { name = "" }
    guard !data.isEmpty else { return nil }
    data.removeLast()
    let event = ServerSentEvent(name: name, data: data, id: lastEventID)
    data = []
    return event
  }

  private static func milliseconds(_ value: UnsafeBufferPointer<UInt8>) -> Int? {
    guard !value.isEmpty,
      value.allSatisfy({ (UInt8(ascii: "0")...UInt8(ascii: "9")).contains($0) })
    else { return nil }
    return Int(String(decoding: value, as: UTF8.self))
  }
}
