/// Encodes a `text/event-stream`.
///
/// Line breaks are removed from names, and split data and comments into several lines.
/// Untrusted text therefore cannot forge a field or an event.
package enum ServerSentEventEncoder {
  package static let contentType = "text/event-stream"

  /// Encodes events as ``append(_:to:)`` does.
  package static func encode(_ events: [ServerSentEvent]) -> [UInt8] {
    var output: [UInt8] = []
    output.reserveCapacity(events.reduce(0) { $0 + $1.data.count + $1.name.utf8.count + 32 })
    for event in events { append(event, to: &output) }
    return output
  }

  /// Encodes a comment, which readers ignore. Send it only between events.
  package static func encode(comment: String) -> [UInt8] {
    var output: [UInt8] = []
    appendLines(": ", Array(comment.utf8), to: &output)
    return output
  }

  /// Appends an event without its ID, because a client cannot resume the gateway's streams.
  ///
  /// An empty name is omitted. Each line of the data becomes a `data:` field, so readers see every
  /// kind of line break as a line feed.
  package static func append(_ event: ServerSentEvent, to output: inout [UInt8]) {
    if !event.name.isEmpty { append(name: event.name, to: &output) }
    appendLines("data: ", event.data, to: &output)
    output.append(UInt8(ascii: "\n"))
  }

  private static func append(name: String, to output: inout [UInt8]) {
    append("event: ", to: &output)
    if name.utf8.contains(where: { $0 == 0 || isLineEnd($0) }) {
      output.append(contentsOf: name.utf8.filter { $0 != 0 && !isLineEnd($0) })
    } else {
      output.append(contentsOf: name.utf8)
    }
    output.append(UInt8(ascii: "\n"))
  }

  private static func appendLines(_ prefix: StaticString, _ text: [UInt8], to output: inout [UInt8])
  {
    append(prefix, to: &output)
    let hasLineFeed = text.span.firstIndex(ofByte: UInt8(ascii: "\n")) != nil
    guard hasLineFeed || text.span.firstIndex(ofByte: UInt8(ascii: "\r")) != nil else {
      output.append(contentsOf: text)
      output.append(UInt8(ascii: "\n"))
      return
    }
    var previous: UInt8 = 0
    for byte in text {
      let continuesLineEnd = byte == UInt8(ascii: "\n") && previous == UInt8(ascii: "\r")
      previous = byte
      if continuesLineEnd { continue }
      if isLineEnd(byte) {
        output.append(UInt8(ascii: "\n"))
        append(prefix, to: &output)
      } else {
        output.append(byte)
      }
    }
    output.append(UInt8(ascii: "\n"))
  }

  private static func append(_ text: StaticString, to output: inout [UInt8]) {
    output.append(
      contentsOf: UnsafeBufferPointer(start: text.utf8Start, count: text.utf8CodeUnitCount))
  }

  private static func isLineEnd(_ byte: UInt8) -> Bool {
    byte == UInt8(ascii: "\n") || byte == UInt8(ascii: "\r")
  }
}
