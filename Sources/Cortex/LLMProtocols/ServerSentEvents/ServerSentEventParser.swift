/// An incremental parser for `text/event-stream`
/// (https://html.spec.whatwg.org/multipage/server-sent-events.html, section 9.2.6).
///
/// The result does not depend on how the input is split, and each event is returned with the byte
/// that completes it. A carriage return ends a line at once; a line feed after it is skipped. The
/// parser buffers at most one unfinished line and one unfinished event.
package struct ServerSentEventParser: Sendable {
  /// Bounds the parser's memory.
  package struct Limits: Sendable {
    /// The length of a line without its ending. Comments are dropped and have no limit.
    package var lineBytes: Int
    /// The total size of an event's data, name and ID.
    package var eventBytes: Int

    package init(lineBytes: Int = 16 << 20, eventBytes: Int = 16 << 20) {
      self.lineBytes = lineBytes
      self.eventBytes = eventBytes
    }
  }

  /// The ID to resume from.
  package var lastEventID: String { builder.lastEventID }

  private let limits: Limits

  /// The unfinished line.
  private var line: [UInt8] = []
  /// Whether the unfinished line is a comment that is being dropped.
  private var isDroppingComment = false
  /// Whether the last byte was a carriage return, so that a following line feed is skipped.
  private var ignoresLineFeed = false
  /// The number of byte order mark bytes matched so far. Nil after the start of the stream.
  private var bomLength: Int? = 0

  private var builder = ServerSentEventBuilder()

  package init(limits: Limits = Limits()) { self.limits = limits }

  /// The size of the unfinished line and event.
  package var bufferedBytes: Int { line.count + builder.bytes }

  /// Parses the next bytes and returns the elements that they complete. The standard drops an
  /// unfinished event at the end of the stream, so the parser needs no final call.
  package mutating func parse(
    _ bytes: some Sequence<UInt8>
  ) throws(ServerSentEventError) -> [ServerSentElement] {
    var elements: [ServerSentElement] = []
    let bytes = Array(bytes)
    try parse(bytes.span.bytes) { elements.append($0) }
    return elements
  }

  /// Parses the next bytes, and calls `receive` with each element that they complete.
  package mutating func parse(
    _ bytes: RawSpan, receive: (ServerSentElement) -> Void
  ) throws(ServerSentEventError) {
    try bytes.withUnsafeBytes { bytes throws(ServerSentEventError) in
      var rest = Bytes(bytes.assumingMemoryBound(to: UInt8.self))
      if bomLength != nil { try skipByteOrderMark(&rest) }
      while !rest.isEmpty { try parseLine(&rest, receive) }
    }
  }

  /// Skips one U+FEFF at the start of the stream.
  private mutating func skipByteOrderMark(_ rest: inout Bytes) throws(ServerSentEventError) {
    let mark: [UInt8] = [0xEF, 0xBB, 0xBF]
    while let matched = bomLength, let byte = rest.first {
      if byte == mark[matched] {
        rest = rest.dropFirst(1)
        bomLength = matched + 1 == mark.count ? nil : matched + 1
      } else {
        bomLength = nil
        let kept = Array(mark.prefix(matched))
        try kept.withUnsafeBufferPointer { bytes throws(ServerSentEventError) in
          try keep(Bytes(bytes))
        }
      }
    }
  }

  /// Consumes input up to the end of a line, or all of it if the line continues.
  private mutating func parseLine(
    _ rest: inout Bytes, _ receive: (ServerSentElement) -> Void
  ) throws(ServerSentEventError) {
    if ignoresLineFeed {
      ignoresLineFeed = false
      if rest.first == UInt8(ascii: "\n") {
        rest = rest.dropFirst(1)
        return
      }
    }
    guard let end = rest.lineEnd else {
      try keep(rest)
      rest = rest.dropFirst(rest.count)
      return
    }
    let piece = rest.prefix(end)
    ignoresLineFeed = rest[end] == UInt8(ascii: "\r")
    rest = rest.dropFirst(end + 1)
    // Fast path: most lines arrive whole and need no copy.
    if line.isEmpty, !isDroppingComment {
      if piece.count > limits.lineBytes, !piece.isComment {
        throw .lineTooLong(limit: limits.lineBytes)
      }
      return try endLine(piece, receive)
    }
    try keep(piece)
    if isDroppingComment {
      isDroppingComment = false
      return
    }
    let complete = exchange(&line, with: [])
    try complete.withUnsafeBufferPointer { bytes throws(ServerSentEventError) in
      try endLine(Bytes(bytes), receive)
    }
  }

  /// Buffers a part of an unfinished line.
  private mutating func keep(_ piece: Bytes) throws(ServerSentEventError) {
    if isDroppingComment || piece.isEmpty { return }
    if line.isEmpty, piece.isComment {
      isDroppingComment = true
      return
    }
    guard line.count + piece.count <= limits.lineBytes else {
      throw .lineTooLong(limit: limits.lineBytes)
    }
    line.append(contentsOf: piece.buffer)
  }

  private mutating func endLine(
    _ line: Bytes, _ receive: (ServerSentElement) -> Void
  ) throws(ServerSentEventError) {
    guard !line.isEmpty else {
      if let event = builder.finish() { receive(.event(event)) }
      return
    }
    if line.isComment { return }
    let colon = line.firstIndex(of: ":") ?? line.count
    var value = line.dropFirst(colon + 1)
    if value.first == UInt8(ascii: " ") { value = value.dropFirst(1) }
    if let retry = builder.add(line.prefix(colon).buffer, value.buffer) {
      receive(.retry(milliseconds: retry))
    }
    guard builder.bytes <= limits.eventBytes else {
      throw .eventTooLong(limit: limits.eventBytes)
    }
  }
}

/// A view of the input, valid only during one call of `parse(_:)`.
private struct Bytes {
  let buffer: UnsafeBufferPointer<UInt8>

  init(_ buffer: UnsafeBufferPointer<UInt8>) { self.buffer = buffer }

  var count: Int { buffer.count }
  var isEmpty: Bool { buffer.isEmpty }
  var first: UInt8? { buffer.first }
  /// Whether a line that begins with these bytes is a comment.
  var isComment: Bool { first == UInt8(ascii: ":") }
  subscript(index: Int) -> UInt8 { buffer[index] }

  func prefix(_ count: Int) -> Bytes { Bytes(.init(rebasing: buffer.prefix(count))) }
  func dropFirst(_ count: Int) -> Bytes { Bytes(.init(rebasing: buffer.dropFirst(count))) }

  /// Searches a window at a time, because either byte may be absent from a long input.
  var lineEnd: Int? {
    for start in stride(from: 0, to: count, by: 512) {
      let window = dropFirst(start).prefix(512)
      let lineFeed = window.firstIndex(of: "\n")
      if let end = window.prefix(lineFeed ?? window.count).firstIndex(of: "\r") ?? lineFeed {
        return start + end
      }
    }
    return nil
  }

  func firstIndex(of byte: Unicode.Scalar) -> Int? {
    buffer.span.firstIndex(ofByte: UInt8(ascii: byte))
  }
}

/// An event stream exceeded a limit. The parser must not be used again.
package enum ServerSentEventError: Error, Hashable, CustomStringConvertible {
  case lineTooLong(limit: Int)
  case eventTooLong(limit: Int)

  package var description: String {
    switch self {
    case .lineTooLong(let limit): "a line of the event stream is longer than \(limit) bytes"
    case .eventTooLong(let limit): "an event of the stream is longer than \(limit) bytes"
    }
  }
}
