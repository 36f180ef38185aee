import Core
package import NIOCore
import NIOHTTP1
package import WebSocket

/// The server side of a connection, driven by a test script. Confined to the script's task.
package final class ScriptedConnection {
  /// The connection has ended, or is to end.
  package struct Ended: Error {
    package init() {}
  }

  package let channel: any Channel
  /// The position among the server's connections, from 1.
  package let number: Int
  private var inbound: NIOAsyncChannelInboundStream<ByteBuffer>.AsyncIterator
  private var received = ByteBuffer()
  private let log: Observed<[ScriptedRequest]>
  private var lastMethod: HTTPMethod?

  init(
    _ channel: any Channel, _ inbound: NIOAsyncChannelInboundStream<ByteBuffer>.AsyncIterator,
    number: Int, log: Observed<[ScriptedRequest]>
  ) {
    self.channel = channel
    self.inbound = inbound
    self.number = number
    self.log = log
  }

  /// Returns when the bytes are written to the socket. Cancellation closes the connection.
  package func write(_ bytes: ByteBuffer) async throws {
    let channel = channel
    try await withTaskCancellationHandler {
      try await channel.writeAndFlush(bytes).get()
    } onCancel: {
      channel.close(promise: nil)
    }
  }

  package func write(_ text: String) async throws { try await write(ByteBuffer(string: text)) }

  /// Receives more; false at the end.
  private func readMore() async throws -> Bool {
    guard var part = try await inbound.next(isolation: nil) else { return false }
    received.writeBuffer(&part)
    return true
  }

  /// At least one byte; nil at the end.
  package func readSome() async throws -> ByteBuffer? {
    if received.readableBytes == 0, try await !readMore() { return nil }
    defer { received = ByteBuffer() }
    return received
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

  package func reset() async throws { try await channel.reset() }

  // MARK: HTTP

  /// The lines up to an empty one; nil if the client disconnects first.
  package func nextHead() async throws -> String? {
    while true {
      if let end = received.readableBytesView.firstRange(of: Array("\r\n\r\n".utf8)) {
        let head = received.readString(length: end.lowerBound - received.readerIndex)
        received.moveReaderIndex(forwardBy: end.count)
        received.discardReadBytes()
        return head
      }
      guard try await readMore() else { return nil }
    }
  }

  /// The lines up to an empty one.
  package func readHead() async throws -> String {
    guard let head = try await nextHead() else { throw Ended() }
    return head
  }

  /// Reads a request whose body, if any, has a `Content-Length`, and adds it to the server's list.
  package func readRequest() async throws -> ScriptedRequest {
    var request = ScriptedRequest(head: try await readHead())
    let length = request.header("Content-Length").flatMap { Int($0) } ?? 0
    request.body = Array(buffer: try await readBytes(length))
    lastMethod = request.method
    return log.update { [request] requests in
      var numbered = request
      numbered.index = requests.count
      requests.append(numbered)
      return numbered
    }
  }

  /// Responds to the last request. If that was a `HEAD`, the body is left out.
  package func respond(_ response: ScriptedResponse) async throws {
    let length = "Content-Length: \(response.body.utf8.count)"
    let body = lastMethod == .HEAD ? "" : response.body
    try await write(Self.head(response.status, [length] + response.headers) + body)
  }

  /// Sends the head of a successful response. Its body follows as `ByteBuffer.chunk`s.
  package func beginChunks(_ headers: [String] = []) async throws {
    try await write(Self.head(200, ["Transfer-Encoding: chunked"] + headers))
  }

  static func head(_ status: Int, _ headers: [String]) -> String {
    let reason = HTTPResponseStatus(statusCode: status).reasonPhrase
    return (["HTTP/1.1 \(status) \(reason)"] + headers).joined(separator: "\r\n") + "\r\n\r\n"
  }

  // MARK: WebSocket

  /// A frame that a client has sent.
  package struct Frame: Sendable, Hashable {
    package let opcode: WebSocketOpcode
    package let isFinal: Bool
    package let payload: ByteBuffer
  }

  /// Accepts the WebSocket handshake, adding the header `lines`. Returns the request head.
  @discardableResult
  package func acceptWebSocket(_ lines: [String] = []) async throws -> String {
    let head = try await readHead()
    let key = ScriptedRequest(head: head).header("Sec-WebSocket-Key") ?? ""
    let upgrade = [
      "Upgrade: websocket", "Connection: Upgrade",
      "Sec-WebSocket-Accept: \(WebSocketKey.accept(key))",
    ]
    try await write(Self.head(101, upgrade + lines))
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

extension ByteBuffer {
  /// Frames `bytes` as one chunk of an HTTP body. An empty chunk ends the body.
  package static func chunk(_ bytes: some Collection<UInt8>) -> ByteBuffer {
    var chunk = ByteBuffer(string: String(bytes.count, radix: 16) + "\r\n")
    chunk.writeBytes(bytes)
    chunk.writeString("\r\n")
    return chunk
  }
}
