import Accounting
import HTTPClient
import HTTPServer
import LLMProtocols
import Metrics
import NIOHTTP1
import Providers
import Streaming

/// Sends responses to clients.
///
/// It charges a response's tokens before its last byte, so that a client finds them counted on its
/// next request.
struct ResponseWriter: Sendable {
  let streamer: EventStreamer
  private let openStreams = Meter(label: "cortex_open_streams")

  /// Returns when the response, or the protocol that it upgrades to, has ended.
  func send(_ response: Response, _ context: RequestContext) async throws {
    let exchange = context.exchange
    context.log.status = response.status
    if let usage = response.usage, let tracker = context.usage {
      tracker.recordFirstToken()
      tracker.recordUsage(usage)
    }
    switch response.body {
    case .bytes(let bytes):
      await context.usage?.settle(response.usage)
      try await exchange.respond(head(of: response, context), bytes)
    case .relayed(let reply):
      await context.usage?.settle(response.usage)
      try exchange.begin(head(of: response, context), length: reply.contentLength)
      while let bytes = try await reply.response.next() { try await exchange.write(bytes) }
      try await exchange.finish()
    case .events(let source) where context.isResumable:
      try await stream(response, context) {
        try await streamer.sendResumable(source, to: $0, charging: context.usage)
      }
    case .events(let source):
      try await stream(response, context) {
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

  private func stream(
    _ response: Response, _ context: RequestContext,
    sendEvents: (StreamClient) async throws -> APIError?
  ) async throws {
    openStreams.increment()
    defer { openStreams.decrement() }
    try context.exchange.begin(head(of: response, context), length: nil)
    let client = StreamClient(
      context.exchange, endpoint: context.endpoint, owner: context.caller.budgetKey)
    context.log.failure = try await sendEvents(client)?.logLabel
    try await context.exchange.finish()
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
