package import NIOCore
package import NIOHTTP1

/// A response to the HTTP client, whose status and headers have arrived. Only one task at a time
/// may read its body.
///
/// It occupies a connection until the body is read or the response is closed or deallocated. An
/// unread remainder is drained if it is known to be short; otherwise the connection is closed.
package final class HTTPUpstreamResponse: Sendable {
  package let status: Int
  package let headers: HTTPHeaders
  private let exchange: ClientExchange

  init(_ head: HTTPResponseHead, _ exchange: ClientExchange) {
    status = Int(head.status.code)
    headers = head.headers
    self.exchange = exchange
  }

  deinit { exchange.abandon() }

  /// Returns the next chunk of the body, or `nil` at its end.
  ///
  /// - Throws: If the body is truncated or times out.
  package func next() async throws(HTTPUpstreamError) -> ByteBuffer? { try await exchange.next() }

  /// Passes the body to `consume` as it arrives, until that returns `false` or the body ends.
  ///
  /// For a task on the connection's event loop this is much cheaper than ``next()``: the task stays
  /// suspended, and the connection calls `consume` once per read. Chunks of one read are joined.
  ///
  /// - Returns: `false` at the end of the body.
  /// - Throws: As ``next()`` does.
  package func read(while consume: (ByteBuffer) -> Bool) async throws(HTTPUpstreamError) -> Bool {
    try await exchange.read(while: consume)
  }

  /// Returns the start of the body, and leaves it to be read again.
  ///
  /// - Parameters:
  ///   - limit: Reading stops with the chunk that reaches this many bytes.
  ///   - wantsMore: Gets each chunk, and returns `false` to stop earlier.
  /// - Throws: As ``next()`` does.
  package func peek(
    upTo limit: Int, while wantsMore: (ByteBuffer) -> Bool = { _ in true }
  ) async throws(HTTPUpstreamError) -> ByteBuffer {
    var start = ByteBuffer()
    defer { if start.readableBytes > 0 { exchange.unread(start) } }
    while start.readableBytes < limit, let part = try await next() {
      start.writeImmutableBuffer(part)
      guard wantsMore(part) else { break }
    }
    return start
  }

  /// Returns the rest of the body.
  ///
  /// - Throws: An error of kind `malformed` if it exceeds `limit` bytes.
  package func collect(upTo limit: Int) async throws(HTTPUpstreamError) -> ByteBuffer {
    var body = ByteBuffer()
    while var part = try await next() {
      guard body.readableBytes + part.readableBytes <= limit else {
        close()
        throw exchange.error(.malformed, "got a response of more than \(limit) bytes")
      }
      if body.readableBytes == 0 { body = part } else { body.writeBuffer(&part) }
    }
    return body
  }

  /// Discards the rest of the body.
  package func close() { exchange.abandon() }

  /// Closes a response of which only the end marker remains, such as after the last event of a
  /// stream. The connection is reused if the end arrives within the drain timeout.
  package func finish() { exchange.abandon(.drainUntilEnd) }

  /// Returns the first value of a header.
  package func header(_ name: String) -> String? { headers.first(name: name) }
}
