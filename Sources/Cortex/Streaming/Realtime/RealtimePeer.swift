import NIOCore
import WebSocket

/// The framing and liveness state of one side (client or provider) of a relayed WebSocket.
struct RealtimePeer {
  var scanner: WebSocketFrameScanner
  /// An incomplete frame header.
  var unread = ByteBuffer()
  let idleTimeout: TimeAmount
  var lastRead: NIODeadline
  var awaitsPong = false
  /// When writes to this peer began to block.
  var blockedSince: NIODeadline?

  /// Whether the gateway can insert its own frame after those forwarded from this peer.
  var canInsertFrame: Bool { scanner.isBetweenFrames && !scanner.hasSeenClose }
  /// Whether the peer's close frame has arrived in full.
  var hasClosed: Bool { scanner.isBetweenFrames && scanner.hasSeenClose }

  /// Returns the bytes that can be forwarded, and keeps an incomplete frame header for later.
  mutating func scan(
    _ bytes: ByteBuffer, at now: NIODeadline,
    _ observe: (WebSocketFrameScanner.Chunk) -> Void
  ) throws(WebSocketProtocolError) -> ByteBuffer {
    lastRead = now
    awaitsPong = false
    // Discard anything after a close frame.
    if hasClosed { return ByteBuffer() }
    if unread.readableBytes == 0 { unread = bytes } else { unread.writeImmutableBuffer(bytes) }
    let all = unread
    while !hasClosed, let piece = try scanner.next(&unread) { observe(piece) }
    let count = all.readableBytes - unread.readableBytes
    // Copy, because a slice would keep the whole buffer alive.
    unread = hasClosed ? ByteBuffer() : ByteBuffer(bytes: unread.readableBytesView)
    return all.getSlice(at: all.readerIndex, length: count) ?? ByteBuffer()
  }

  mutating func setBlocked(_ isBlocked: Bool, at now: NIODeadline) {
    if !isBlocked { blockedSince = nil } else if blockedSince == nil { blockedSince = now }
  }

  /// Whether a ping has timed out. The timer restarts while the peer is not being read or is
  /// blocked, because then the ping or its pong cannot get through.
  mutating func isDead(isReading: Bool, at now: NIODeadline) -> Bool {
    if !isReading || blockedSince != nil { (lastRead, awaitsPong) = (now, false) }
    return awaitsPong && lastRead + idleTimeout <= now
  }

  /// Whether the peer has been idle for too long. If so, the caller must send a ping.
  mutating func needsPing(at now: NIODeadline) -> Bool {
    guard !awaitsPong, lastRead + idleTimeout <= now else { return false }
    awaitsPong = true
    lastRead = now
    return true
  }
}
