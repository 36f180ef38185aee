package import NIOCore
package import WebSocket

/// The server side of a connection, driven by a test script. Confined to the script's task.
package final class ScriptedConnection {
  package struct Ended: Error {}

  package let channel: any Channel
  private var inbound: NIOAsyncChannelInboundStream<ByteBuffer>.AsyncIterator
  private let outbound: NIOAsyncChannelOutboundWriter<ByteBuffer>
  var received = ByteBuffer()

  init(
    _ channel: any Channel, _ inbound: NIOAsyncChannelInboundStream<ByteBuffer>.AsyncIterator,
    _ outbound: NIOAsyncChannelOutboundWriter<ByteBuffer>
  ) {
    self.channel = channel
    self.inbound = inbound
    self.outbound = outbound
  }

  /// Sends bytes; returns when the socket has room for more.
  package func write(_ bytes: ByteBuffer) async throws { try await outbound.write(bytes) }

  package func write(_ text: String) async throws { try await write(ByteBuffer(string: text)) }

  /// Receives more; false at the end.
  package func readMore() async throws -> Bool {
    guard var part = try await inbound.next(isolation: nil) else { return false }
    received.writeBuffer(&part)
    return true
  }

  /// The lines up to an empty one.
  package func readHead() async throws -> String {
    while true {
      let text = String(buffer: received)
      if let end = text.firstRange(of: "\r\n\r\n") {
        received.moveReaderIndex(forwardBy: text[..<end.upperBound].utf8.count)
        return String(text[..<end.lowerBound])
      }
      guard try await readMore() else { throw Ended() }
    }
  }

  /// The next bytes.
  package func readBytes(_ count: Int) async throws -> ByteBuffer {
    while true {
      if let bytes = received.readSlice(length: count) { return bytes }
      guard try await readMore() else { throw Ended() }
    }
  }

  /// Waits until the other side ends the connection, and drops what it sends until then.
  package func waitForEnd() async throws {
    while try await readMore() { received.clear() }
  }

  // MARK: WebSocket

  /// A frame that a client has sent.
  package struct Frame: Sendable, Hashable {
    package let opcode: WebSocketOpcode
    package let isFinal: Bool
    package let payload: ByteBuffer
  }

  /// Returns the value of a header in a request head.
  package static func header(_ name: String, of head: String) -> String? {
    for line in head.split(separator: "\r\n").dropFirst() {
      guard let colon = line.firstIndex(of: ":") else { continue }
      if line[..<colon].lowercased() == name.lowercased() {
        return String(line[line.index(after: colon)...].drop { $0 == " " })
      }
    }
    return nil
  }

  /// Accepts the WebSocket handshake, adding the header `lines`. Returns the request head.
  @discardableResult
  package func acceptWebSocket(_ lines: [String] = []) async throws -> String {
    let head = try await readHead()
    let key = Self.header("Sec-WebSocket-Key", of: head) ?? ""
    let answer =
      [
        "HTTP/1.1 101 Switching Protocols", "Upgrade: websocket", "Connection: Upgrade",
        "Sec-WebSocket-Accept: \(WebSocketKey.accept(key))",
      ] + lines
    try await write(answer.joined(separator: "\r\n") + "\r\n\r\n")
    return head
  }

  package func send(
    _ opcode: WebSocketOpcode, _ payload: ByteBuffer = ByteBuffer(), isFinal: Bool = true
  ) async throws {
    var frame = ByteBuffer()
    WebSocketFrameHeader(isFinal: isFinal, opcode: opcode, length: payload.readableBytes)
      .write(to: &frame)
    frame.writeImmutableBuffer(payload)
    try await write(frame)
  }

  package func sendText(_ text: String) async throws {
    try await send(.text, ByteBuffer(string: text))
  }

  package func sendClose(_ code: UInt16, _ reason: String = "") async throws {
    var payload = ByteBuffer(integer: code)
    payload.writeString(reason)
    try await send(.close, payload)
  }

  /// The next frame, unmasked; nil at the end of the connection.
  package func readFrame() async throws -> Frame? {
    var head: WebSocketFrameHeader?
    while true {
      head = try head ?? WebSocketFrameHeader.read(from: &received, sentBy: .client)
      if let head, var payload = received.readSlice(length: head.length) {
        received.discardReadBytes()
        head.maskKey?.apply(to: &payload, at: 0)
        return Frame(opcode: head.opcode, isFinal: head.isFinal, payload: payload)
      }
      guard try await readMore() else { return nil }
    }
  }

  /// The next text; nil when the client closes, which is answered, or ends the connection.
  package func readText() async throws -> String? {
    while let frame = try await readFrame() {
      switch frame.opcode {
      case .text: return String(buffer: frame.payload)
      case .close:
        try await send(.close, frame.payload)
        return nil
      default: continue
      }
    }
    return nil
  }
}
