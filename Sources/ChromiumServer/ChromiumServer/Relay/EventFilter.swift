import NIOCore
import WebSocket

/// Buffers the browser's WebSocket messages that a ``MessageFilter`` must inspect, and applies its
/// decision. All others are streamed to the client without being buffered.
struct EventFilter {
  enum Step {
    /// Send these bytes to the client.
    case pass(ByteBuffer)
    /// Send this command to the browser.
    case command(String)
  }

  private enum Message {
    case none
    case streaming
    case buffering(raw: ByteBuffer, text: [UInt8])
  }

  private let filter: MessageFilter
  private var message = Message.none
  private var frame: WebSocketFrameHeader?

  init(_ filter: MessageFilter) { self.filter = filter }

  /// Processes the next chunk of a frame.
  ///
  /// - Throws: The error with which the connection must be closed.
  mutating func take(_ chunk: WebSocketFrameScanner.Chunk) throws(WebSocketProtocolError) -> [Step]
  {
    switch chunk {
    case .head(let head, let bytes):
      frame = head
      if head.opcode.isControl { return [.pass(bytes)] }
      switch message {
      case .streaming: return [.pass(bytes)]
      case .none where filter.passesEverything:
        message = .streaming
        return [.pass(bytes)]
      case .none: message = .buffering(raw: bytes, text: [])
      case .buffering(var raw, let text):
        message = .none
        raw.writeImmutableBuffer(bytes)
        message = .buffering(raw: raw, text: text)
      }
      return []
    case .payload(let bytes, _, let isLast):
      guard let frame else { return [] }
      if isLast { self.frame = nil }
      if frame.opcode.isControl { return [.pass(bytes)] }
      return try add(bytes, isEnd: isLast && frame.isFinal)
    }
  }

  private mutating func add(
    _ bytes: ByteBuffer, isEnd: Bool
  ) throws(WebSocketProtocolError) -> [Step] {
    guard case .buffering(var raw, var text) = message else {
      if isEnd { message = .none }
      return [.pass(bytes)]
    }
    message = .none
    raw.writeImmutableBuffer(bytes)
    text += bytes.readableBytesView
    if isEnd || text.count >= MessageFilter.prefixBytes, !filter.mustRead(text) {
      if !isEnd { message = .streaming }
      return [.pass(raw)]
    }
    guard text.count <= MessageFilter.maximumBytes else {
      throw WebSocketProtocolError(closeCode: 1011, description: "a list of targets is too long")
    }
    guard isEnd else {
      message = .buffering(raw: raw, text: text)
      return []
    }
    switch try filter.read(text) {
    case .keep: return [.pass(raw)]
    case .replace(let changed): return [.pass(.textFrame(changed, sentBy: .server))]
    case .drop: return []
    case .dropAndSend(let commands): return commands.map { .command($0) }
    }
  }
}
