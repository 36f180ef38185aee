import HTTPServer
import LLMProtocols
import Logging
import NIOCore
import NIOHTTP1
import WebSocket

extension GatewayService {
  /// `GET /v1/realtime` as a WebSocket: passed on both ways, until one side ends it.
  func realtime(_ call: ProviderCall, _ visit: inout Visit) async throws {
    let offer = try Self.offer(visit.exchange.request)
    let query = try RealtimeQuery(call.query)
    try await admit(model: query.model, estimate: 1, &visit)
    let provider = try providers.candidates(query.model)[0]
    visit.provider = provider.name
    let eventLoop = visit.exchange.channel.eventLoop
    let channel: WebSocketChannel
    do throws(WebSocketError) {
      channel = try await provider.openRealtime(
        query, subprotocols: RealtimeSubprotocols.forwarded(offer.subprotocols),
        headers: forwarded(visit.headers), on: eventLoop)
    } catch {
      if let refusal = error.refusal, refusal.status >= 400 {
        let content = ByteBuffer(string: refusal.body)
        return try await failed(refusal.status, refusal.headers, content, &visit)
      }
      visit.bill?.hasFailed = true
      throw failure(error, requestID: visit.id)
    }
    let relay = RealtimeRelay(on: eventLoop)
    try join(relay, channel, offer, &visit)
    metrics.streamBegan()
    defer { metrics.streamEnded() }
    await run(relay, on: eventLoop, &visit)
    visit.failure = relay.failure
    if relay.meter.unread > 0 {
      logger.warning(
        "events of a realtime session were too long to be counted",
        metadata: ["request": "\(visit.id)", "events": "\(relay.meter.unread)"])
    }
  }

  /// On the event loop of both channels.
  private func join(
    _ relay: RealtimeRelay, _ provider: WebSocketChannel, _ offer: WebSocketOffer,
    _ visit: inout Visit
  ) throws {
    let handlers = relay.handlers()
    do {
      try provider.hand(to: handlers.provider)
      var head = newHead(101, &visit)
      head.add("upgrade", "websocket")
      head.add("sec-websocket-accept", WebSocketKey.accept(offer.key))
      if let chosen = provider.subprotocol { head.add("sec-websocket-protocol", chosen) }
      try visit.exchange.upgrade(head, to: [handlers.client])
    } catch {
      relay.abandon()
      provider.close()
      // The provider's end is not the client's.
      if error is ChannelError { throw APIError.badGateway("The provider ended the session.") }
      throw error
    }
  }

  /// Returns when both connections are over; cancellation ends them.
  private func run(
    _ relay: RealtimeRelay, on eventLoop: any EventLoop, _ visit: inout Visit
  ) async {
    let bound = NIOLoopBound(relay, eventLoop: eventLoop)
    let end = relay.start()
    await withTaskCancellationHandler {
      await settle(relay, &visit)
      // It does not fail.
      try? await end.get()
    } onCancel: {
      eventLoop.execute { bound.value.close(1001, "The gateway is stopping.") }
    }
  }

  /// Counts what each response costs when it is over: sessions are long, and who has spent all has
  /// to stop.
  private func settle(_ relay: RealtimeRelay, _ visit: inout Visit) async {
    guard let bill = visit.bill else { return }
    var reservation = bill.reservation
    for await _ in relay.spending {
      guard let spent = relay.takeUnsettled() else { continue }
      if let held = reservation.take() { await budgets.settle(held, used: spent.spent) }
      guard let admission = try? await budgets.admit(visit.caller, estimate: 1) else { continue }
      reservation = admission.reservation
      if admission.refusal != nil {
        relay.refuse(APIError.tokensSpent.error, eventID: "event_\(visit.id)")
      }
    }
    let isEstimate = relay.endMeter()
    if let reservation {
      await budgets.settle(reservation, used: relay.takeUnsettled()?.spent ?? 0)
    }
    var settled = Bill(
      endpoint: bill.endpoint, model: bill.model, user: bill.user, start: bill.start,
      reservation: nil, promptTokens: 0)
    settled.usage = relay.meter.usage.map { UsageMeter.Reading(usage: $0, isEstimate: isEstimate) }
    visit.bill = settled
  }

  private static func offer(_ request: HTTPRequestHead) throws(APIError) -> WebSocketOffer {
    do throws(WebSocketOffer.Fault) {
      return try WebSocketOffer(request)
    } catch {
      throw APIError(
        status: error.status,
        ErrorObject("This is no WebSocket: \(error).", type: "invalid_request_error"))
    }
  }

  private func failure(_ error: WebSocketError, requestID: String) -> any Error {
    if error.kind == .cancelled { return CancellationError() }
    logger.warning(
      "a provider failed",
      metadata: ["request": "\(requestID)", "error": "\(error)", "kind": "\(error.kind)"])
    return switch error.kind {
    case .configuration, .notConnected: APIError.badGateway("The provider cannot be reached.")
    case .timedOut: APIError.gatewayTimeout("The provider did not answer in time.")
    default: APIError.badGateway("The provider does not answer with a WebSocket.")
    }
  }
}

extension APIError {
  fileprivate static let tokensSpent = rateLimited(
    "Your tokens of this interval are spent: see X-RateLimit-Reset of a new session.")
}
