import NIOCore
import WebSocket

/// What comes from one side of a realtime session.
struct RealtimeInbound {
  var scanner: WebSocketFrameScanner
  /// The part of a head.
  var unread = ByteBuffer()
  var lastRead: NIODeadline
  var awaitsPong = false
  /// Since when it takes nothing.
  var blockedSince: NIODeadline?

  /// Whether a frame of this gateway's own fits in behind what has come.
  var isOpenForMore: Bool { scanner.isBetweenFrames && !scanner.isOver }
  /// Whether it has said goodbye, all of it.
  var isOver: Bool { scanner.isBetweenFrames && scanner.isOver }

  /// What can go on of all that has come; the rest is the part of a head.
  mutating func take(
    _ bytes: ByteBuffer, at now: NIODeadline,
    _ look: (WebSocketFrameScanner.Piece) -> Void
  ) throws(WebSocketFault) -> ByteBuffer {
    (lastRead, awaitsPong) = (now, false)
    // Nothing follows a goodbye.
    if isOver { return ByteBuffer() }
    if unread.readableBytes == 0 { unread = bytes } else { unread.writeImmutableBuffer(bytes) }
    let all = unread
    while !isOver, let piece = try scanner.next(&unread) { look(piece) }
    let count = all.readableBytes - unread.readableBytes
    // A slice would keep all that came with it.
    unread = isOver ? ByteBuffer() : ByteBuffer(bytes: unread.readableBytesView)
    return all.getSlice(at: all.readerIndex, length: count) ?? ByteBuffer()
  }
}
