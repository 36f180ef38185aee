import NIOCore
import WebSocket

/// The relay forwards a prefix of its input, which does not depend on the split.
enum WebSocketTarget {
  private static let limit = 150

  static func run(_ input: [UInt8]) throws -> Bool {
    var isAccepted = false
    for sender in [WebSocketSide.client, .server] {
      let forwarded = relay([input], sentBy: sender)
      try require(input.starts(with: forwarded), "frames are forwarded unchanged")
      try require(relay(input.pieces, sentBy: sender) == forwarded, "the relay ignores the split")
      if !forwarded.isEmpty { isAccepted = true }
    }
    return isAccepted
  }

  /// Returns the bytes that are forwarded before the first error.
  private static func relay(_ pieces: [[UInt8]], sentBy sender: WebSocketSide) -> [UInt8] {
    var scanner = WebSocketFrameScanner(sentBy: sender, maximumMessageBytes: limit)
    var unread = ByteBuffer()
    var forwarded: [UInt8] = []
    do {
      for piece in pieces {
        unread.writeBytes(piece)
        while let chunk = try scanner.next(&unread) { forwarded += chunk.bytes.readableBytesView }
      }
    } catch {
      return forwarded
    }
    return forwarded
  }
}
