import HTTPServer
import JSON
import NIOCore
import NIOHTTP1
import ObjectStore

/// One request on its way through the service, and what became of it.
struct Visit {
  let exchange: HTTPExchange
  private let crossOrigin: CrossOrigin
  var fields = RequestFields()
  var target = RequestTarget.server
  /// Nil: there was no answer.
  private(set) var status: HTTPResponseStatus?
  var bytesReceived = 0
  var bytesSent = 0
  /// What ended the answer early.
  var fault: (any Error)?

  init(_ exchange: HTTPExchange, crossOrigin: CrossOrigin) {
    self.exchange = exchange
    self.crossOrigin = crossOrigin
  }

  /// The head of an answer with what all of them have.
  mutating func makeHead(_ status: HTTPResponseStatus) -> HTTPAnswerHead {
    self.status = status
    var head = HTTPAnswerHead(status)
    crossOrigin.add(to: &head, origin: fields.origin)
    return head
  }

  /// Answers with a short text.
  mutating func send(text: String, etag: ETag? = nil) async throws {
    var head = makeHead(.ok)
    if let etag { head.add("etag", etag.description) }
    head.add("content-type", "text/plain; charset=utf-8")
    head.add("x-content-type-options", "nosniff")
    try await send(head, ByteBuffer(string: text))
  }

  mutating func send(_ head: HTTPAnswerHead, _ content: ByteBuffer) async throws {
    try await exchange.answer(head, content)
    if exchange.request.method != .HEAD { bytesSent += content.readableBytes }
  }

  /// Answers with what went wrong: one line of text, or a JSON object if the client asks for JSON.
  mutating func send(
    _ refusal: Refusal
  ) async throws {
    var head = makeHead(refusal.status)
    if let range = refusal.contentRange { head.add("content-range", range) }
    for challenge in refusal.challenges { head.add("www-authenticate", challenge) }
    if let allow = refusal.allow { head.add("allow", allow) }
    if let encoding = refusal.acceptEncoding { head.add("accept-encoding", encoding) }
    if let seconds = refusal.retryAfter { head.add("retry-after", seconds) }
    head.add("x-content-type-options", "nosniff")
    let content: ByteBuffer
    if let json = refusal.json {
      head.add("content-type", "application/json")
      content = ByteBuffer(bytes: json)
    } else if fields.wantsJSON {
      head.add("content-type", "application/json")
      var writer = JSONWriter()
      writer.object { writer in
        writer.field("status", refusal.status.code)
        writer.field("error", refusal.message)
      }
      content = ByteBuffer(bytes: writer.bytes)
    } else {
      head.add("content-type", "text/plain; charset=utf-8")
      content = ByteBuffer(string: refusal.message)
    }
    try await send(head, content)
  }
}
