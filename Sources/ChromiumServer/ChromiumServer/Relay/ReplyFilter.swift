import NIOCore
import WebSocket

/// Streams the browser's WebSocket messages to the client. While ``PendingRefusals`` has errors to
/// deliver, it buffers short messages to find the replies that those errors replace.
struct ReplyFilter {
  private enum Message {
    case none
    case streaming
    case buffering(raw: ByteBuffer, text: [UInt8])
  }

  /// A longer message is passed on unread. A placeholder's reply has less than 4 KiB at any depth.
  private static let maximumBufferedBytes = 16 << 10

  private let refusals: PendingRefusals
  private var message = Message.none
  private var frame: WebSocketFrameHeader?

  init(_ refusals: PendingRefusals) { self.refusals = refusals }

  /// Processes the next chunk of a frame, and returns the bytes to send to the client, if any.
  mutating func take(_ chunk: WebSocketFrameScanner.Chunk) -> ByteBuffer? {
    switch chunk {
    case .head(let head, let bytes):
      frame = head
      if head.opcode.isControl { return bytes }
      switch message {
      case .streaming: return bytes
      case .none where refusals.isEmpty:
        message = .streaming
        return bytes
      case .none: message = .buffering(raw: bytes, text: [])
      case .buffering(var raw, let text):
        message = .none
        raw.writeImmutableBuffer(bytes)
        message = .buffering(raw: raw, text: text)
      }
      return nil
    case .payload(let bytes, _, let isLast):
      guard let frame else { return nil }
      if isLast { self.frame = nil }
      if frame.opcode.isControl { return bytes }
      return add(bytes, isEnd: isLast && frame.isFinal)
    }
  }

  private mutating func add(_ bytes: ByteBuffer, isEnd: Bool) -> ByteBuffer? {
    guard case .buffering(var raw, var text) = message else {
      if isEnd { message = .none }
      return bytes
    }
    message = .none
    raw.writeImmutableBuffer(bytes)
    guard raw.readableBytes <= Self.maximumBufferedBytes else {
      if !isEnd { message = .streaming }
      return raw
    }
    text += bytes.readableBytesView
    guard isEnd else {
      message = .buffering(raw: raw, text: text)
      return nil
    }
    guard let changed = refusals.resolve(in: text) else { return raw }
    return ByteBuffer.textFrame(changed, sentBy: .server)
  }
}
