import Accounting
import HTTPClient
import HTTPServer
import LLMProtocols
import Metrics
import NIOCore
import NIOHTTP1
import Providers
import Streaming

/// Sends responses to clients.
///
/// It charges a response's tokens before its last byte, so that a client finds them counted on its
/// next request.
struct ResponseWriter: Sendable {
  let streamer: EventStreamer
  let keys: KeyRing?
  private let openStreams = Meter(label: "cortex_open_streams")

  /// Keeps the connection of a streaming request alive while providers are tried. If a keep-alive
  /// becomes due, the status is 200, and an error can then only be sent as an event.
  func keepAlive(_ context: RequestContext) throws {
    let empty = Response(headers: Response.eventHeaders, body: .bytes(ByteBuffer()))
    try context.exchange.begin(head(of: empty, context), length: nil)
    client(context).startKeepAlive(every: streamer.keepAliveInterval)
    context.isKeptAlive = true
  }

  /// Returns when the response, or the protocol that it upgrades to, has ended.
  func send(_ response: Response, _ context: RequestContext) async throws {
    let exchange = context.exchange
    context.log.status = response.status
    if let usage = response.usage, let tracker = context.usage {
      tracker.recordFirstToken()
      tracker.recordUsage(usage)
    }
    let hasHead =
      Swift.exchange(&context.isKeptAlive, with: false) && !exchange.discardUnsentResponse()
    switch response.body {
    case .error(let error) where hasHead:
      _ = try await client(context).report(error)
      try await exchange.finish()
    case .error(let error):
      let bytes =
        context.usesAnthropicFormat
        ? MessagesError(error).encoded(requestID: context.id) : error.error.encoded
      try await exchange.respond(head(of: response, context), ByteBuffer(bytes: bytes))
    case .bytes(let bytes) where hasHead:
      await context.usage?.settle(response.usage)
      if response.headers.contains(where: { $0.value == ServerSentEventEncoder.contentType }) {
        try await exchange.write(bytes)
      } else {
        _ = try await client(context).report(.badGateway("The provider did not send a stream."))
      }
      try await exchange.finish()
    case .bytes(let bytes):
      await context.usage?.settle(response.usage)
      try await exchange.respond(head(of: response, context), bytes)
    case .relayed(let reply):
      await context.usage?.settle(response.usage)
      try exchange.begin(head(of: response, context), length: reply.contentLength)
      while let bytes = try await reply.response.next() { try await exchange.write(bytes) }
      try await exchange.finish()
    case .events(let source) where context.isResumable:
      try await stream(hasHead ? nil : response, context) {
        try await streamer.sendResumable(source, to: $0, charging: context.usage)
      }
    case .events(let source):
      try await stream(hasHead ? nil : response, context) {
        try await streamer.send(source, to: $0, charging: context.usage)
      }
    case .resumedEvents(let id):
      try await stream(response, context) { try await streamer.resume(after: id, to: $0) }
    case .upgrade(let upgrade):
      openStreams.increment()
      defer { openStreams.decrement() }
      try await upgrade(head(of: response, context))
    }
  }

  /// - Parameter response: `nil` if the head has been sent.
  private func stream(
    _ response: Response?, _ context: RequestContext,
    sendEvents: (StreamClient) async throws -> APIError?
  ) async throws {
    openStreams.increment()
    defer { openStreams.decrement() }
    if let response { try context.exchange.begin(head(of: response, context), length: nil) }
    let watch = RevocationWatch(keys, context) { _ in context.exchange.channel.close(promise: nil) }
    defer { watch?.cancel() }
    context.log.failure = try await sendEvents(client(context))?.logLabel
    try await context.exchange.finish()
  }

  private func client(_ context: RequestContext) -> StreamClient {
    StreamClient(context.exchange, endpoint: context.endpoint, owner: context.caller.budgetKey)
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
