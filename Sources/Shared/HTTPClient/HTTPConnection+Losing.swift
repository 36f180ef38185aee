import NIOCore
import NIOHTTP1

/// What becomes of a request whose connection has ended.
extension HTTPConnection {
  /// Sends the request once more, or says that it has failed.
  ///
  /// "A client SHOULD NOT automatically retry a request with a non-idempotent method unless it has
  /// some means to know that the request semantics are actually idempotent, regardless of the method,
  /// or some means to detect that the original request was never applied" (RFC 9110, section 9.2.2).
  /// What others make of it: Go's `net/http` repeats a POST only if no byte of it was written
  /// (`persistConn.shouldRetryRequest`), nginx none that was sent (`proxy_next_upstream` without
  /// `non_idempotent`), Envoy what was lost before its head was sent (`reset-before-request`). Here:
  ///
  /// - Only a connection that has been used or free before can have been closing when the request
  ///   came. One that is new has no reason to end.
  /// - After the first byte of an answer, whatever it is, nothing is repeated.
  /// - A request that does no more when it comes twice (``HTTPUpstreamRequest/isRepeatable``) is
  ///   repeated otherwise.
  /// - Any other is repeated only if the server cannot have had all of it: its head was never sent, or
  ///   the server ended its side before it had received the last byte (see ``HTTPWire``). A server that
  ///   worked on it and died does not get it again, nor one that sent a reset.
  /// - Once, and on a new connection.
  func lose(_ exchange: HTTPExchange) {
    let hasAnswer = hasHead || input.hasReceived || reason is HTTPParserError
    if !hasAnswer, exchange.detach(wasUnread: isUnread, wasStale: isUsed) {
      return lane.restart(exchange)
    }
    if reason is HTTPParserError, !hasHead {
      exchange.fail(exchange.error(.malformed, "got no HTTP for an answer", cause: reason))
    } else {
      let place = hasHead ? "in the middle of the answer" : "before an answer"
      exchange.fail(
        exchange.error(.closed, "lost its connection \(place)", cause: reason))
    }
  }

  /// Whether the server cannot have had all of the request.
  private var isUnread: Bool {
    if !isHeadSent { return true }
    guard let received = wire.received else { return false }
    return received < requestEnd ?? .max
  }
}
