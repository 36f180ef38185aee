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
  /// Further headers, which many requests have in common.
  package var commonHeaders: EncodedHeaders?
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
  /// For how long the response may still arrive after the task is cancelled, if the request was sent.
  package var cancellationDelay: Duration?
  /// Called once, on any thread, when the response has arrived in full, failed or been discarded.
  package var onFinish: (@Sendable () -> Void)?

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
      switch method {
      case .GET, .HEAD, .PUT, .DELETE, .OPTIONS, .TRACE: isIdempotent ?? true
      default: isIdempotent ?? false
      }
    self.deadline = deadline
    self.responseTimeout = responseTimeout
  }

  var isChunked: Bool { if case .stream(nil) = body { true } else { false } }

  /// Returns the request line and headers (RFC 9112, section 3).
  func serializedHead(host: String) -> ByteBuffer {
    var bytes = ByteBufferAllocator().buffer(capacity: 512)
    func add(_ name: String, _ value: String) { bytes.writeHeader(name, value) }
    bytes.writeString(method.rawValue)
    bytes.writeStaticString(" ")
    bytes.writeString(target)
    bytes.writeStaticString(" HTTP/1.1\r\n")
    for (name, value) in headers { add(name, value) }
    if let commonHeaders { bytes.writeImmutableBuffer(commonHeaders.bytes) }
    if !headers.contains(name: "host") { add("Host", host) }
    switch body {
    case .none where method == .PUT || method == .POST: add("Content-Length", "0")
    case .none: break
    case .bytes(let buffers):
      add("Content-Length", String(buffers.reduce(0) { $0 + $1.readableBytes }))
    case .stream(let length?): add("Content-Length", String(length))
    case .stream(nil): add("Transfer-Encoding", "chunked")
    }
    bytes.writeStaticString("\r\n")
    return bytes
  }
}

/// Provides a streamed request body.
package protocol HTTPBodySource: AnyObject {
  /// Returns the next chunk, or `nil` at the end.
  ///
  /// - Throws: Any error, which fails the request as the cause of an `HTTPUpstreamError`.
  func next() async throws -> ByteBuffer?
}
