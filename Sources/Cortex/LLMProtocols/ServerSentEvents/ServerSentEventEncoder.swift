/// Encodes a `text/event-stream` by appending to the caller's buffer.
///
/// Line breaks are removed from names, and split data and comments into several lines.
/// Untrusted text therefore cannot forge a field or an event.
package enum ServerSentEventEncoder {
  package static let contentType = "text/event-stream"

  /// Appends an event without its ID, because a client cannot resume the gateway's streams.
  package static func append(_ event: ServerSentEvent, to output: inout [UInt8]) {
    append(name: event.name, data: event.data, to: &output)
  }

  /// Appends an event. An empty name is omitted. Each line of `data` becomes a `data:` field,
  /// so readers see every kind of line break as a line feed.
  package static func append(
    name: String = "", data: some Collection<UInt8>, to output: inout [UInt8]
  ) {
    if !name.isEmpty { append(name: name, to: &output) }
    appendLines("data: ", data, to: &output)
    output.append(UInt8(ascii: "\n"))
  }

  /// Appends a comment, which readers ignore. Call it only between events.
  package static func appendComment(_ text: some Collection<UInt8>, to output: inout [UInt8]) {
    appendLines(": ", text, to: &output)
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

  private static func appendLines(
    _ prefix: StaticString, _ text: some Collection<UInt8>, to output: inout [UInt8]
  ) {
    let isDone: Void? = text.withContiguousStorageIfAvailable {
      appendLines(prefix, bytes: $0, to: &output)
    }
    if isDone == nil {
      Array(text).withUnsafeBufferPointer { appendLines(prefix, bytes: $0, to: &output) }
    }
  }

  private static func appendLines(
    _ prefix: StaticString, bytes text: UnsafeBufferPointer<UInt8>, to output: inout [UInt8]
  ) {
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
