import NIOCore
import WebSocket

/// What comes from one side of a realtime session.
struct RealtimePeer {
  var scanner: WebSocketFrameScanner
  /// The part of a head.
  var unread = ByteBuffer()
  let idleTimeout: TimeAmount
  var lastRead: NIODeadline
  var awaitsPong = false
  /// Since when it takes nothing.
  var blockedSince: NIODeadline?

  /// Whether a frame of this gateway's own fits in behind what has come.
  var canInsertFrame: Bool { scanner.isBetweenFrames && !scanner.isOver }
  /// Whether it has said goodbye, all of it.
  var hasClosed: Bool { scanner.isBetweenFrames && scanner.isOver }

  /// What can go on of all that has come; the rest is the part of a head.
  mutating func scan(
    _ bytes: ByteBuffer, at now: NIODeadline,
    _ observe: (WebSocketFrameScanner.Piece) -> Void
  ) throws(WebSocketFault) -> ByteBuffer {
    (lastRead, awaitsPong) = (now, false)
    // Nothing follows a goodbye.
    if hasClosed { return ByteBuffer() }
    if unread.readableBytes == 0 { unread = bytes } else { unread.writeImmutableBuffer(bytes) }
    let all = unread
    while !hasClosed, let piece = try scanner.next(&unread) { observe(piece) }
    let count = all.readableBytes - unread.readableBytes
    // A slice would keep all that came with it.
    unread = hasClosed ? ByteBuffer() : ByteBuffer(bytes: unread.readableBytesView)
    return all.getSlice(at: all.readerIndex, length: count) ?? ByteBuffer()
  }

  mutating func setBlocked(_ isBlocked: Bool, at now: NIODeadline) {
    if !isBlocked { blockedSince = nil } else if blockedSince == nil { blockedSince = now }
  }

  /// - Parameter isRead: if not, it cannot be heard; and who takes nothing does not hear.
  mutating func isDead(isReading: Bool, at now: NIODeadline) -> Bool {
    if !isReading || blockedSince != nil { (lastRead, awaitsPong) = (now, false) }
    return awaitsPong && lastRead + idleTimeout <= now
  }

  mutating func needsPing(at now: NIODeadline) -> Bool {
    guard !awaitsPong, lastRead + idleTimeout <= now else { return false }
    (awaitsPong, lastRead) = (true, now)
    return true
  }
}
