import Accounting
import Core
import HTTPClient
import HTTPServer
import LLMProtocols
import NIOCore
import NIOHTTP1
import Providers
import Streaming

/// Sends a response in two steps: until its usage is known, and then the remainder.
///
/// In between, `GatewayService` charges the usage, so that a client which has the whole response
/// finds it counted on its next request. All methods throw `HTTPServerError` if the client has
/// disconnected or stopped reading.
struct ResponseWriter: Sendable {
  /// The part of a response that is still to be sent.
  enum Remainder {
    case bytes(ByteBuffer)
    case lastEvents(ByteBuffer)
    case relayed(ProviderReply)
    /// The connection was upgraded, and its new protocol has ended.
    case nothing
  }

  /// What follows the head of a response.
  private enum NextStep {
    case remainder(Remainder)
    case stream(any EventSource)
    case upgrade(() async throws -> UsageMeter.Reading?)
  }

  let users: UserDirectory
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

  /// Ends the request if the caller loses the right to the response, until the watch is cancelled.
  func watchForRevocation(_ context: RequestContext) -> RevocationWatch? {
    RevocationWatch(users, context) { revoke(context, with: $0) }
  }

  /// Sends the error unless the client has a part of the response, and closes the connection, which cancels the
  /// request's task.
  private func revoke(_ context: RequestContext, with error: APIError) {
    let exchange = context.exchange
    defer { exchange.channel.close(promise: nil) }
    context.log.refusal = error.error.message
    context.log.isRevoked = true
    guard exchange.isResponseUnsent, exchange.request.method != .HEAD,
      let response = try? ErrorMiddleware().response(to: error, context)
    else { return }
    _ = exchange.discardUnsentResponse()
    exchange.closeAfterResponse()
    context.log.status = response.status
    let bytes = body(of: error, context)
    // The server holds back the end of a body until `finish()`, after which closing would not cancel the task.
    // So the body ends with a line break that goes directly to the channel.
    try? exchange.begin(head(of: response, context), length: bytes.count + 1)
    try? exchange.writeWithoutWaiting(bytes)
    exchange.channel.writeAndFlush(ByteBuffer(string: "\n"), promise: nil)
  }

  /// Sends as much of a response as it takes to know its usage, which goes to `context.outcome`.
  ///
  /// - Throws: `APIError` if a stream fails before its first event, or `CancellationError`.
  func begin(_ response: Response, _ context: RequestContext) async throws -> Remainder {
    switch try sendHead(of: response, context) {
    case .remainder(let remainder): return remainder
    case .stream(let source): return try await stream(source, context)
    case .upgrade(let upgrade):
      metrics.streamOpened()
      defer { metrics.streamClosed() }
      context.outcome.usage = try await upgrade()
      return .nothing
    }
  }

  /// Begins the response, unless a keep-alive has. ``GatewayService`` says why this is not inlined.
  @inline(never)
  private func sendHead(of response: Response, _ context: RequestContext) throws -> NextStep {
    let exchange = context.exchange
    if !context.log.isRevoked { context.log.status = response.status }
    if let usage = response.usage {
      context.outcome.usage = usage
      context.outcome.firstToken = SystemTime().now
    }
    if exchange.isResponding, !exchange.discardUnsentResponse() {
      return continueAfterKeepAlive(response, context)
    }
    let head = head(of: response, context)
    switch response.body {
    case .bytes(let bytes):
      try exchange.begin(head, length: bytes.readableBytes)
      return .remainder(.bytes(bytes))
    case .error(let error):
      let bytes = body(of: error, context)
      try exchange.begin(head, length: bytes.count)
      return .remainder(.bytes(ByteBuffer(bytes: bytes)))
    case .relayed(let reply):
      try exchange.begin(head, length: reply.contentLength)
      return .remainder(.relayed(reply))
    case .events(let source):
      // `begin` fails if the client has left. The stream is still read for its usage.
      try? exchange.begin(head, length: nil)
      return .stream(source)
    case .upgrade(let upgrade): return .upgrade { try await upgrade(head) }
    }
  }

  /// Sends the remainder of a response.
  ///
  /// - Throws: `HTTPUpstreamError` if a relayed body breaks off.
  func finish(_ remainder: Remainder, _ context: RequestContext) async throws {
    switch remainder {
    case .bytes(let bytes): try await context.exchange.write(bytes)
    case .lastEvents(let bytes):
      do {
        try await context.exchange.write(bytes)
      } catch {
        // A stream that had already failed is not counted again.
        if context.outcome.failure == nil { metrics.recordFailure(error) }
        throw error
      }
    case .relayed(let reply):
      let watch = watchForRevocation(context)
      defer { watch?.cancel() }
      while let bytes = try await reply.response.next() { try await context.exchange.write(bytes) }
    case .nothing: return
    }
    try await context.exchange.finish()
  }

  /// The client already has the head of a stream, so whatever follows must be events.
  private func continueAfterKeepAlive(_ response: Response, _ context: RequestContext) -> NextStep {
    let failure: APIError
    switch response.body {
    case .events(let source): return .stream(source)
    case .bytes(let events) where response.isEventStream: return .remainder(.bytes(events))
    case .error(let error): failure = error
    default: failure = .badGateway("The provider did not send a stream.")
    }
    return .remainder(.bytes(client(context).errorEvent(for: failure)))
  }

  /// Sends the events of a stream, except the last ones, which it returns.
  private func stream(_ source: any EventSource, _ context: RequestContext) async throws
    -> Remainder
  {
    let client = client(context)
    client.startKeepAlive(every: keepAliveInterval)
    let watch = watchForRevocation(context)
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
      return .lastEvents(client.conclude(with: end))
    } catch {
      metrics.recordFailure(error)
      throw error
    }
  }

  private func client(_ context: RequestContext) -> StreamClient {
    StreamClient(context.exchange, endpoint: context.endpoint)
  }

  private func body(of error: APIError, _ context: RequestContext) -> [UInt8] {
    context.usesAnthropicFormat
      ? MessagesError(error).encoded(requestID: context.id) : error.error.encoded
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
