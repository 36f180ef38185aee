package import NIOCore

/// Splits one direction of a connection into validated frame headers and payload chunks. It buffers
/// nothing, so a relay can forward frames of any size as they arrive.
package struct WebSocketFrameScanner: Sendable {
  /// A part of a frame, with its bytes as received.
  package enum Chunk: Hashable, Sendable {
    case head(WebSocketFrameHeader, ByteBuffer)
    /// A part of the current frame's payload, with its offset. An empty frame yields one empty
    /// chunk.
    case payload(ByteBuffer, offset: Int, isLast: Bool)

    package var bytes: ByteBuffer {
      switch self {
      case .head(_, let bytes), .payload(let bytes, _, _): bytes
      }
    }
  }

  private let sender: WebSocketSide
  private let maximumMessageBytes: Int
  private var current: WebSocketFrameHeader?
  private var offset = 0
  /// Whether a fragmented message is in progress.
  private var isInMessage = false
  private var messageBytes = 0

  /// - Parameter maximumMessageBytes: The limit on all fragments of a message together.
  package init(sentBy sender: WebSocketSide, maximumMessageBytes: Int) {
    self.sender = sender
    self.maximumMessageBytes = maximumMessageBytes
  }

  /// Whether the last frame is complete, so that a control frame can be inserted.
  package var isBetweenFrames: Bool { current == nil }

  /// Whether the last message is complete, so that another message can be inserted.
  package var isBetweenMessages: Bool { current == nil && !isInMessage }

  /// The opcode of the frame that the last chunk belongs to.
  package private(set) var opcode: WebSocketOpcode?

  /// Whether a close frame has been seen.
  package private(set) var hasSeenClose = false

  /// Consumes and returns the next chunk, or nil if more input is needed. At most 13 bytes of an
  /// incomplete header then remain in `bytes`.
  package mutating func next(_ bytes: inout ByteBuffer) throws(WebSocketProtocolError) -> Chunk? {
    if let head = current {
      let count = min(head.length - offset, bytes.readableBytes)
      let isLast = offset + count == head.length
      guard count > 0 || isLast, let part = bytes.readSlice(length: count) else { return nil }
      let start = offset
      offset += count
      if isLast { current = nil }
      return .payload(part, offset: start, isLast: isLast)
    }
    let start = bytes
    guard let head = try WebSocketFrameHeader.read(from: &bytes, sentBy: sender) else { return nil }
    try validate(head)
    opcode = head.opcode
    (current, offset) = (head, 0)
    let size = start.readableBytes - bytes.readableBytes
    return start.getSlice(at: start.readerIndex, length: size).map { .head(head, $0) }
  }

  private mutating func validate(_ head: WebSocketFrameHeader) throws(WebSocketProtocolError) {
    // Control frames may appear between the fragments of a message.
    if head.opcode.isControl {
      hasSeenClose = hasSeenClose || head.opcode == .close
      return
    }
    guard (head.opcode == .continuation) == isInMessage else {
      throw .protocolError(
        isInMessage ? "a message starts inside another" : "a continuation frame has no first frame")
    }
    messageBytes = isInMessage ? messageBytes : 0
    let (sum, isTooLarge) = messageBytes.addingReportingOverflow(head.length)
    guard !isTooLarge, sum <= maximumMessageBytes else { throw .tooLarge(maximumMessageBytes) }
    messageBytes = sum
    isInMessage = !head.isFinal
  }
}
