import HTTPServer
import JSON
import NIOCore
import NIOHTTP1
import ObjectStore

/// The state of one request: its parsed head, and what has been sent in response.
struct RequestContext {
  let exchange: HTTPExchange
  private let cors: CORSPolicy
  var headers = RequestHeaders()
  var target = RequestTarget.server
  /// Where a COPY or MOVE goes.
  var destination: ObjectKey?
  /// Nil until a response has been started.
  private(set) var status: HTTPResponseStatus?
  var bytesReceived = 0
  var bytesSent = 0
  /// The error that aborted the response.
  var failure: (any Error)?

  init(_ exchange: HTTPExchange, cors: CORSPolicy) {
    self.exchange = exchange
    self.cors = cors
  }

  /// Returns a response head with the CORS headers, and records the status.
  mutating func makeHead(_ status: HTTPResponseStatus) -> HTTPServerResponseHead {
    self.status = status
    var head = HTTPServerResponseHead(status)
    cors.add(to: &head, origin: headers.origin)
    return head
  }

  /// Sends a 200 with a plain-text body.
  mutating func send(text: String, etag: ETag? = nil) async throws {
    var head = makeHead(.ok)
    if let etag { head.add("etag", etag.description) }
    head.add("content-type", "text/plain; charset=utf-8")
    head.add("x-content-type-options", "nosniff")
    try await send(head, ByteBuffer(string: text))
  }

  mutating func send(_ head: HTTPServerResponseHead, _ content: ByteBuffer) async throws {
    try await exchange.respond(head, content)
    if exchange.request.method != .HEAD { bytesSent += content.readableBytes }
  }

  /// Sends an error as one line of text, or as a JSON object if the client accepts JSON.
  mutating func send(_ response: ErrorResponse) async throws {
    var head = makeHead(response.status)
    if let range = response.contentRange { head.add("content-range", range) }
    for challenge in response.challenges { head.add("www-authenticate", challenge) }
    if let allow = response.allow { head.add("allow", allow) }
    if let encoding = response.acceptEncoding { head.add("accept-encoding", encoding) }
    if let seconds = response.retryAfter { head.add("retry-after", seconds) }
    head.add("x-content-type-options", "nosniff")
    let content: ByteBuffer
    if let json = response.json {
      head.add("content-type", "application/json")
      content = ByteBuffer(bytes: json)
    } else if headers.acceptsJSON {
      head.add("content-type", "application/json")
      var writer = JSONWriter()
      writer.object { writer in
        writer.field("status", response.status.code)
        writer.field("error", response.message)
      }
      content = ByteBuffer(bytes: writer.bytes)
    } else {
      head.add("content-type", "text/plain; charset=utf-8")
      content = ByteBuffer(string: response.message)
    }
    try await send(head, content)
  }
}
