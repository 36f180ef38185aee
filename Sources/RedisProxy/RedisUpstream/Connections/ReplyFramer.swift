import NIOCore
import Redis

/// Finds the boundaries and types of the replies on one Redis connection, across socket reads.
struct ReplyFramer {
  private var scanner = RESPReplyScanner()
  /// The first byte of the current reply.
  private var type: UInt8 = 0
  /// The start of a line whose end has not arrived.
  private var partialLine = ByteBuffer()

  var isInReply: Bool { scanner.isInReply }
  var isPush: Bool { type == UInt8(ascii: ">") }
  var isError: Bool { type == UInt8(ascii: "-") }
  var isSimpleString: Bool { type == UInt8(ascii: "+") }

  /// Scans from `position`, which must be within `bytes`, toward the end of the current reply.
  mutating func scan(
    _ bytes: Span<UInt8>, from position: Int
  ) throws(RESPScanError) -> (position: Int, isComplete: Bool) {
    if !scanner.isInReply { type = bytes[position] }
    return try scanner.scan(bytes, from: position)
  }

  /// Keeps a copy of unscanned bytes, so that they do not retain the whole receive buffer.
  mutating func keepPartialLine(_ bytes: ByteBuffer) { partialLine = ByteBuffer(buffer: bytes) }

  mutating func prependPartialLine(to bytes: ByteBuffer) -> ByteBuffer {
    guard partialLine.readableBytes > 0 else { return bytes }
    partialLine.writeImmutableBuffer(bytes)
    return exchange(&partialLine, with: ByteBuffer())
  }
}
