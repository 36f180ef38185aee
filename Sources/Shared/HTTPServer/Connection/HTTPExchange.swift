package import NIOCore
package import NIOHTTP1

/// One request to the HTTP server and the means to respond to it. Use it only in the task of the
/// request handler, until the response ends.
package struct HTTPExchange {
  package let request: HTTPRequestHead
  private let connection: HTTPConnectionHandler

  init(request: HTTPRequestHead, connection: HTTPConnectionHandler) {
    self.request = request
    self.connection = connection
  }

  package var channel: any Channel { connection.channel }
  var clientAddress: String? { connection.clientAddress }

  /// Records who the client is, so that clients that have not authenticated cannot evict its
  /// connection. See ``HTTPServerLimits/Authentication``.
  ///
  /// - Parameters:
  ///   - client: Identifies the client among those of all tenants.
  ///   - tenant: Whose share of the connections the client uses.
  /// - Throws: `HTTPServerError` if the connection has been evicted or closed.
  package func authenticate(client: String, tenant: String) throws {
    try connection.authenticate(client: client, tenant: tenant)
  }

  /// Returns the next non-empty chunk of the request body, or `nil` at its end.
  ///
  /// The first call sends `100 Continue` if the client expects it, so reject a body before that.
  ///
  /// - Parameter deadline: When to stop waiting, even for a client that makes progress.
  /// - Throws: `HTTPServerError` if the rest of the body does not arrive.
  package func nextBodyChunk(deadline: NIODeadline = .distantFuture) async throws -> ByteBuffer? {
    try await connection.nextBodyChunk(deadline: deadline)
  }

  /// Sends a complete response.
  ///
  /// - Throws: `HTTPServerError` if the connection is closed or a response has already begun.
  package func respond(_ head: HTTPServerResponseHead, _ body: ByteBuffer? = nil) async throws {
    try connection.beginResponse(head, length: body?.readableBytes ?? 0)
    if let body { try await connection.write(body) }
    try await connection.finishResponse()
  }

  /// Sends a complete response, and waits until the socket has taken its last byte.
  ///
  /// - Throws: If the connection closes first, so that the client cannot have the whole response.
  package func deliver(_ head: HTTPServerResponseHead, _ body: ByteBuffer) async throws {
    try connection.beginResponse(head, length: body.readableBytes)
    try connection.writeWithoutWaiting(body)
    try await connection.finishAndFlushResponse()
  }

  /// Begins a streamed response, which ``finish()`` ends. For a HEAD request the body is discarded.
  ///
  /// - Parameters:
  ///   - head: The status and headers. They are sent with the first chunk.
  ///   - length: The length of the body in bytes, or `nil` if it is unknown.
  /// - Throws: `HTTPServerError` if the connection is closed or a response has already begun.
  package func begin(_ head: HTTPServerResponseHead, length: Int?) throws {
    try connection.beginResponse(head, length: length)
  }

  /// Writes a chunk of the body, and suspends while the client is not keeping up.
  ///
  /// - Throws: `HTTPServerError` if the connection is closed or the body exceeds its length.
  package func write(_ chunk: ByteBuffer) async throws { try await connection.write(chunk) }

  /// Whether the client is keeping up, so that ``write(_:)`` would probably not suspend.
  package var isWritable: Bool { connection.channel.isWritable }

  /// Writes a chunk of the body without backpressure. The caller must observe ``isWritable``.
  ///
  /// - Throws: `HTTPServerError` if the connection is closed or the body exceeds its length.
  package func writeWithoutWaiting(_ chunk: [UInt8]) throws {
    try connection.writeWithoutWaiting(ByteBuffer(bytes: chunk))
  }

  /// Ends a streamed response.
  ///
  /// - Throws: `HTTPServerError` if the connection is closed or the body is incomplete.
  package func finish() async throws { try await connection.finishResponse() }

  /// Writes `bytes` whenever the response has been silent for `interval`, so that proxies do not
  /// time it out. The bytes go between two chunks, and are preceded by the head if that is unsent.
  package func keepAlive(with bytes: ByteBuffer, every interval: TimeAmount) {
    connection.startHeartbeat(bytes, every: interval)
  }

  /// Makes this the connection's last response. Call it before the response begins.
  package func closeAfterResponse() { connection.disableKeepAlive() }

  /// Responds with 101 and hands the connection to `handlers` (RFC 9110, section 7.8).
  ///
  /// This ends the exchange. The server still counts the connection and waits for it on shutdown.
  ///
  /// - Parameters:
  ///   - head: The response, with its `upgrade` header.
  ///   - handlers: Receive the bytes that follow the request, as `ByteBuffer`.
  /// - Throws: `HTTPServerError` if the request is not an upgrade or the connection is closed.
  package func upgrade(_ head: HTTPServerResponseHead, to handlers: [any ChannelHandler]) throws {
    try connection.upgrade(head, to: handlers)
  }

  /// Whether no byte of the response has been sent.
  package var isResponseUnsent: Bool { connection.state.isResponseUnsent }

  /// Whether a response is under way on a connection that is still open.
  package var isResponding: Bool { connection.state.isStreaming }

  /// Discards the response so that another can replace it.
  ///
  /// - Returns: `false` if part of it has been sent.
  package func discardUnsentResponse() -> Bool { connection.discardUnsentResponse() }
}
