/// Finds the end of a Redis reply without allocating its values, so that a proxy can forward it.
///
/// It needs no stack, because an aggregate only adds to the number of values still expected.
/// Attributes belong to the reply that follows them. Streamed strings and aggregates are rejected;
/// no server sends them.
package struct RESPReplyScanner: Sendable, Hashable {
  /// An incomplete line is consumed only above this size, so that an error code is never split.
  private static let unsplitLineLength = 512

  /// The number of values still expected; 0 between replies.
  private var valuesLeft = 0
  /// The payload bytes still expected, including CR LF.
  private var payloadLeft = 0
  private var isInLine = false

  package init() {}

  /// Whether a reply has begun and not ended.
  package var isInReply: Bool { valuesLeft > 0 || payloadLeft > 0 || isInLine }

  /// Scans from `position` to the end of the reply or of `bytes`.
  ///
  /// - Returns: Where it stopped, and whether the reply ends there. If not, any remaining bytes are
  ///   an incomplete line: pass them again with the bytes that follow.
  package mutating func scan(
    _ bytes: Span<UInt8>, from position: Int
  ) throws(RESPScanError) -> (position: Int, isComplete: Bool) {
    var position = position
    if !isInReply {
      guard position < bytes.count else { return (position, false) }
      valuesLeft = 1
    }
    while true {
      if payloadLeft > 0 {
        let step = min(payloadLeft, bytes.count - position)
        position += step
        payloadLeft -= step
        if payloadLeft > 0 { return (position, false) }
      } else if isInLine {
        guard let end = Self.lineEnd(bytes, from: position) else { return (bytes.count, false) }
        position = end
        isInLine = false
      }
      if valuesLeft == 0 { return (position, true) }
      guard position < bytes.count else { return (position, false) }
      guard let next = try scanValue(bytes, from: position) else { return (position, false) }
      position = next
    }
  }

  /// Scans the first line of a value. Returns the next offset, or nil if more bytes are needed.
  private mutating func scanValue(
    _ bytes: Span<UInt8>, from start: Int
  ) throws(RESPScanError) -> Int? {
    let type = bytes[start]
    switch type {
    case UInt8(ascii: "+"), UInt8(ascii: "-"), UInt8(ascii: ":"), UInt8(ascii: "_"),
      UInt8(ascii: ","), UInt8(ascii: "#"), UInt8(ascii: "("):
      if let end = Self.lineEnd(bytes, from: start + 1) {
        valuesLeft -= 1
        return end
      }
      guard bytes.count - start > Self.unsplitLineLength else { return nil }
      valuesLeft -= 1
      isInLine = true
      return bytes.count
    case UInt8(ascii: "$"), UInt8(ascii: "!"), UInt8(ascii: "="):
      guard let (length, end) = try Self.length(bytes, from: start + 1) else { return nil }
      valuesLeft -= 1
      if length >= 0 { payloadLeft = length + 2 }
      return end
    case UInt8(ascii: "*"), UInt8(ascii: "~"), UInt8(ascii: ">"):
      guard let (count, end) = try Self.length(bytes, from: start + 1) else { return nil }
      try expect(max(0, count) - 1)
      return end
    case UInt8(ascii: "%"):
      guard let (count, end) = try Self.length(bytes, from: start + 1) else { return nil }
      try expect(2 * max(0, count) - 1)
      return end
    case UInt8(ascii: "|"):
      guard let (count, end) = try Self.length(bytes, from: start + 1) else { return nil }
      try expect(2 * max(0, count))
      return end
    default: throw .replyType(type)
    }
  }

  private mutating func expect(_ more: Int) throws(RESPScanError) {
    let (sum, overflow) = valuesLeft.addingReportingOverflow(more)
    guard !overflow else { throw .replyLength }
    valuesLeft = sum
  }

  private static func length(
    _ bytes: Span<UInt8>, from start: Int
  ) throws(RESPScanError) -> (number: Int, end: Int)? {
    guard
      let (number, end) = try RESPNumber.read(
        bytes, from: start, tooLong: .replyLength, invalid: .replyLength)
    else { return nil }
    guard (-1...1 << 40).contains(number) else { throw .replyLength }
    return (number, end)
  }

  /// Returns the offset after the next line feed.
  private static func lineEnd(_ bytes: Span<UInt8>, from start: Int) -> Int? {
    var index = start
    let count = bytes.count
    while index < count {
      if bytes[index] == 0x0A { return index + 1 }
      index += 1
    }
    return nil
  }
}
