import Accounting
import Core
import HTTPClient
import HTTPServer
import LLMProtocols
import NIOCore
import NIOHTTP1
import Providers
import Streaming

/// Sends a response in two steps: all but its last bytes, and then those.
///
/// In between, `GatewayService` charges the usage, so that a client which has the whole response
/// finds it counted on its next request.
struct ResponseWriter: Sendable {
  let keys: KeyRing?
  /// How long a stream may be idle before the client gets a keep-alive.
  let keepAliveInterval: Duration
  let metrics = StreamMetrics()

  /// Keeps the connection of a streaming request alive until there is a response. If a keep-alive
  /// becomes due, the status is 200, and an error can then only be sent as an event.
  func startKeepAlive(_ context: RequestContext) throws {
    let empty = Response(headers: Response.eventHeaders, body: .bytes(ByteBuffer()))
    try context.exchange.begin(head(of: empty, context), length: nil)
    client(context).startKeepAlive(every: keepAliveInterval)
  }

  /// Sends a response up to its last bytes, and records its usage in `context.outcome`.
  ///
  /// - Returns: The last bytes, or `nil` once the protocol that it has upgraded to has ended.
  /// - Throws: If the provider fails, or the client disconnects or stops reading.
  func send(_ response: Response, _ context: RequestContext) async throws -> ByteBuffer? {
    let exchange = context.exchange
    context.log.status = response.status
    if let usage = response.usage {
      context.outcome.usage = usage
      context.outcome.firstToken = SystemTime().now
    }
    if exchange.isResponding, !exchange.discardUnsentResponse() {
      return try await sendAfterKeepAlive(response, context)
    }
    let head = head(of: response, context)
    switch response.body {
    case .bytes(let bytes):
      try exchange.begin(head, length: bytes.readableBytes)
      return bytes
    case .error(let error):
      let bytes =
        context.usesAnthropicFormat
        ? MessagesError(error).encoded(requestID: context.id) : error.error.encoded
      try exchange.begin(head, length: bytes.count)
      return ByteBuffer(bytes: bytes)
    case .relayed(let reply):
      try exchange.begin(head, length: reply.contentLength)
      return try await relay(reply, to: exchange)
    case .events(let source):
      try exchange.begin(head, length: nil)
      return try await stream(source, context)
    case .upgrade(let upgrade):
      metrics.streamOpened()
      defer { metrics.streamClosed() }
      context.outcome.usage = try await upgrade(head)
      return nil
    }
  }

  /// Ends a response with what `send(_:_:)` has returned.
  func finish(with lastBytes: ByteBuffer?, _ context: RequestContext) async throws {
    guard let lastBytes else { return }
    try await context.exchange.write(lastBytes)
    try await context.exchange.finish()
  }

  /// The client already has the head of a stream, so whatever follows must be events.
  private func sendAfterKeepAlive(_ response: Response, _ context: RequestContext) async throws
    -> ByteBuffer
  {
    switch response.body {
    case .events(let source): try await stream(source, context)
    case .bytes(let events) where response.isEventStream: events
    case .error(let error): client(context).lastBytes(reporting: error)
    default:
      client(context).lastBytes(reporting: .badGateway("The provider did not send a stream."))
    }
  }

  /// A client that knows the length takes the last chunk for the end, so that chunk is returned.
  private func relay(_ reply: ProviderReply, to exchange: HTTPExchange) async throws -> ByteBuffer {
    let length = reply.contentLength
    var count = 0
    var lastChunk = ByteBuffer()
    while let chunk = try await reply.response.next() {
      count += chunk.readableBytes
      if count == length { lastChunk = chunk } else { try await exchange.write(chunk) }
    }
    return lastChunk
  }

  private func stream(_ source: any EventSource, _ context: RequestContext) async throws
    -> ByteBuffer
  {
    let client = client(context)
    client.startKeepAlive(every: keepAliveInterval)
    let watch = RevocationWatch(keys, context) { _ in context.exchange.channel.close(promise: nil) }
    metrics.streamOpened()
    defer {
      metrics.streamClosed()
      watch?.cancel()
      context.outcome.usage = source.usage
      context.outcome.firstToken = client.firstEventTime
    }
    do {
      let end = try await source.run(to: client)
      if let failure = end.failure {
        metrics.recordFailure(failure)
        context.outcome.recordFailure(failure)
        context.log.failure = failure.logLabel
      }
      return client.lastBytes(of: end)
    } catch {
      metrics.recordFailure(error)
      throw error
    }
  }

  private func client(_ context: RequestContext) -> StreamClient {
    StreamClient(context.exchange, endpoint: context.endpoint)
  }

  private func head(of response: Response, _ context: RequestContext) -> HTTPServerResponseHead {
    var head = HTTPServerResponseHead(HTTPResponseStatus(statusCode: response.status))
    head.add("x-request-id", context.id)
    if context.usesAnthropicFormat { head.add("request-id", context.id) }
    for (name, value) in context.responseHeaders { head.add(name: name, value) }
    for (name, value) in response.headers { head.add(name: name, value) }
    return head
  }
}
