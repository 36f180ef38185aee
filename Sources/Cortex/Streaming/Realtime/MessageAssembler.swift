import NIOCore
import WebSocket

/// Joins and unmasks the frames of one direction of a WebSocket, a message at a time.
struct MessageAssembler {
  /// The rest of a longer message is dropped.
  let maximumBytes: Int
  private var frame: WebSocketFrameHeader?
  private var message: [UInt8] = []

  init(maximumBytes: Int) { self.maximumBytes = maximumBytes }

  /// Returns the message that the piece completes, if any.
  mutating func add(_ piece: WebSocketFrameScanner.Chunk) -> [UInt8]? {
    switch piece {
    case .head(let head, _): frame = head
    case .payload(var bytes, let offset, let isLast):
      guard let frame, !frame.opcode.isControl else { break }
      frame.maskKey?.apply(to: &bytes, at: offset)
      message += bytes.readableBytesView.prefix(maximumBytes - message.count)
      if isLast, frame.isFinal { return exchange(&message, with: []) }
    }
    return nil
  }
}
