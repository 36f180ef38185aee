import Accounting
import HTTPServer
import LLMProtocols
import Logging
import NIOCore
import NIOHTTP1
import Providers
import Streaming
import WebSocket

/// Serves `GET /v1/realtime` by relaying a WebSocket between the client and a provider.
struct RealtimeHandler: Sendable {
  let admission: AdmissionControl
  let users: UserDirectory

  func respond(to context: RequestContext) async throws -> Response {
    let handshake: WebSocketUpgradeRequest
    do throws(WebSocketUpgradeRequest.ValidationError) {
      handshake = try WebSocketUpgradeRequest(context.exchange.request)
    } catch {
      throw APIError(
        status: error.status,
        ErrorObject(
          "Invalid WebSocket handshake: \(error.description).", type: "invalid_request_error"))
    }
    let admitted = try await admission.admit(handshake, context)
    let channel: WebSocketChannel
    do {
      channel = try await admitted.openRealtime()
    } catch let error as WebSocketError {
      return try response(for: error, context)
    }
    var headers: HeaderList = [
      ("upgrade", "websocket"), ("sec-websocket-accept", WebSocketKey.accept(handshake.key)),
    ]
    if let name = channel.subprotocol { headers.append(("sec-websocket-protocol", name)) }
    return Response(
      status: 101, headers: headers,
      body: .upgrade { head in try await relay(to: channel, head: head, context) })
  }

  /// Returns the model in the query. Some sessions, such as transcriptions, name none.
  static func model(in path: RequestPath) throws(APIError) -> String? {
    guard case .api(_, let query) = path else { return nil }
    var models: [String] = []
    for item in QueryItem.split(query) where try QueryItem.decode(item.name) == "model" {
      models.append(try QueryItem.decode(item.value))
    }
    guard models.count <= 1, models != [""] else {
      throw .invalidRequest("The query must name one model.", param: "model")
    }
    return models.first
  }

  /// Returns the tokens used, when both connections have closed. Cancellation closes them.
  private func relay(
    to provider: WebSocketChannel, head: HTTPServerResponseHead, _ context: RequestContext
  ) async throws -> UsageMeter.Reading? {
    // The request's task runs on this event loop, which both channels share.
    let eventLoop = context.exchange.channel.eventLoop
    let relay = RealtimeRelay(on: eventLoop)
    if admission.policy.readsBodies(of: context.caller) {
      relay.refusal = { [policy = admission.policy] event in
        do throws(APIError) {
          try policy.check(event: event, of: context.caller, sessionModel: context.call.model)
        } catch { return error }
        return nil
      }
    }
    let handlers = relay.makeHandlers()
    do {
      try provider.handOver(to: handlers.provider)
      try context.exchange.upgrade(head, to: [handlers.client])
    } catch {
      relay.abandon()
      provider.close()
      // A `ChannelError` comes from the provider's connection; the client's throws other errors.
      if error is ChannelError { throw APIError.badGateway("The provider ended the session.") }
      throw error
    }
    let bound = NIOLoopBound(relay, eventLoop: eventLoop)
    let closed = relay.start()
    let watch = RevocationWatch(users, context) { relay.close(with: $0.error) }
    defer { watch?.cancel() }
    await withTaskCancellationHandler {
      if let usage = context.usage { await relay.beginRounds(with: usage) }
      // This future never fails.
      try? await closed.get()
    } onCancel: {
      eventLoop.execute { bound.value.close(1001, "The gateway is stopping.") }
    }
    context.log.failure = relay.failure
    if relay.meter.skippedEvents > 0 {
      context.logger.warning(
        "Events of a realtime session were too large to count their tokens",
        metadata: ["request": "\(context.id)", "events": "\(relay.meter.skippedEvents)"])
    }
    return relay.meter.reading
  }

  /// Forwards the provider's rejection of the handshake, and throws for any other failure.
  private func response(for error: WebSocketError, _ context: RequestContext) throws -> Response {
    if let rejection = error.response, rejection.status >= 400 {
      return .providerError(
        status: rejection.status, headers: rejection.headers,
        body: ByteBuffer(string: rejection.body),
        context: context)
    }
    if error.kind == .cancelled { throw CancellationError() }
    context.logger.warning(
      "A realtime connection to a provider failed",
      metadata: ["request": "\(context.id)", "error": "\(error)", "kind": "\(error.kind)"])
    switch error.kind {
    case .configuration, .notConnected: throw APIError.providerUnreachable
    case .timedOut: throw APIError.providerTimedOut
    default: throw APIError.badGateway("The provider did not accept the WebSocket upgrade.")
    }
  }
}
