package import NIOCore
package import NIOHTTP1

/// An outgoing request, which the HTTP client ``HTTPUpstream`` sends.
package struct HTTPUpstreamRequest: Sendable {
  package enum Body: Sendable {
    case none
    /// A body that is completely in memory.
    case bytes([ByteBuffer])
    /// A body read from an ``HTTPBodySource``. Without a length it is sent chunked.
    case stream(length: Int?)
  }

  package var method: HTTPMethod
  /// The percent-encoded path and query.
  package var target: String
  /// The headers, without `Content-Length` and `Transfer-Encoding`. `Host` is added if missing.
  package var headers: HTTPHeaders
  package var body: Body
  /// Whether the request is idempotent; the default depends on the method (RFC 9110, section
  /// 9.2.2).
  ///
  /// An idempotent request is retried once if a reused connection closes without a response. Any
  /// other is retried only if the server cannot have received all of it. Streamed bodies are never
  /// retried.
  package var isIdempotent: Bool
  /// The deadline for the response head, in addition to the client's timeouts.
  package var deadline: NIODeadline?
  /// Overrides the client's response timeout.
  package var responseTimeout: Duration?

  package init(
    _ method: HTTPMethod, _ target: String, headers: HTTPHeaders = HTTPHeaders(),
    body: Body = .none, isIdempotent: Bool? = nil, deadline: NIODeadline? = nil,
    responseTimeout: Duration? = nil
  ) {
    self.method = method
    self.target = target
    self.headers = headers
    self.body = body
    self.isIdempotent =
      isIdempotent ?? [.GET, .HEAD, .PUT, .DELETE, .OPTIONS, .TRACE].contains(method)
    self.deadline = deadline
    self.responseTimeout = responseTimeout
  }

  func head(for origin: HTTPOrigin) -> HTTPRequestHead {
    var headers = headers
    if !headers.contains(name: "host") { headers.add(name: "Host", value: origin.authority) }
    switch body {
    case .none where method == .PUT || method == .POST:
      headers.add(name: "Content-Length", value: "0")
    case .none: break
    case .bytes(let buffers):
      let length = buffers.reduce(0) { $0 + $1.readableBytes }
      headers.add(name: "Content-Length", value: String(length))
    case .stream(let length?): headers.add(name: "Content-Length", value: String(length))
    case .stream(nil): headers.add(name: "Transfer-Encoding", value: "chunked")
    }
    return HTTPRequestHead(version: .http1_1, method: method, uri: target, headers: headers)
  }
}

/// Provides a streamed request body.
package protocol HTTPBodySource: AnyObject {
  /// Returns the next chunk, or `nil` at the end.
  func next() async throws -> ByteBuffer?
}
