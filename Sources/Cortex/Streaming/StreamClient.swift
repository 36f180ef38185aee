import Core
package import HTTPServer
package import LLMProtocols
package import NIOCore
import NIOHTTP1

/// Writes server-sent events to a client whose response has begun. Confined to the request's task.
///
/// Every write consists of whole events, so that no keep-alive lands inside one.
package final class StreamClient {
  private let exchange: HTTPExchange
  private let endpoint: Endpoint
  /// When the first event was ready, as an instant of `SystemTime`. Errors do not count.
  package private(set) var firstEventTime: Duration?

  /// - Parameters:
  ///   - exchange: The client's request.
  ///   - endpoint: Decides the format of keep-alives and errors.
  package init(_ exchange: HTTPExchange, endpoint: Endpoint) {
    self.exchange = exchange
    self.endpoint = endpoint
  }

  /// Whether nothing was sent yet, so that an error can still become the HTTP status.
  package var isUnsent: Bool { exchange.isResponseUnsent }

  /// Sends a keep-alive whenever the stream has been idle for `interval`, until the response ends.
  package func startKeepAlive(every interval: Duration) {
    var bytes = ServerSentEventEncoder.encode(comment: "keep-alive")
    // Only an event resets Codex's idle timer. OpenAI's SDKs would pass it on to their caller.
    if exchange.isFromCodex, endpoint == .responses {
      let event = ServerSentEvent(name: "keepalive", data: #"{"type":"keepalive"}"#)
      ServerSentEventEncoder.append(event, to: &bytes)
    }
    exchange.keepAlive(with: ByteBuffer(bytes: bytes), every: TimeAmount(interval))
  }

  /// Sends events, and suspends while the client is not keeping up.
  ///
  /// - Throws: `HTTPServerError` if the client has disconnected or stopped reading.
  package func send(_ events: [ServerSentEvent]) async throws {
    recordFirstEvent()
    try await exchange.write(ByteBuffer(bytes: ServerSentEventEncoder.encode(events)))
  }

  /// Sends events if that needs no waiting. Otherwise it sends none and returns `false`.
  func trySend(_ events: [ServerSentEvent]) throws -> Bool {
    recordFirstEvent()
    guard exchange.isWritable else { return false }
    try exchange.writeWithoutWaiting(ServerSentEventEncoder.encode(events))
    return true
  }

  /// Sends a comment, which SDKs ignore. It suspends and throws as `send(_:)` does.
  package func send(comment: String) async throws {
    try await exchange.write(ByteBuffer(bytes: ServerSentEventEncoder.encode(comment: comment)))
  }

  /// Encodes the last events for the caller to send. They can also be the first, for
  /// ``firstEventTime``.
  package func conclude(with end: StreamEnd) -> ByteBuffer {
    if end.failure == nil, !end.events.isEmpty { recordFirstEvent() }
    return ByteBuffer(bytes: ServerSentEventEncoder.encode(end.events))
  }

  /// Returns the error event that ends a stream which has had only keep-alives.
  package func errorEvent(for error: APIError) -> ByteBuffer {
    let event = ServerSentEvent(
      name: endpoint == .chat ? "" : "error",
      data: endpoint == .messages ? MessagesError(error).encoded() : error.error.encoded)
    return ByteBuffer(bytes: ServerSentEventEncoder.encode([event]))
  }

  private func recordFirstEvent() {
    if firstEventTime == nil { firstEventTime = SystemTime().now }
  }
}

extension HTTPExchange {
  /// Whether the client is OpenAI's Codex.
  package var isFromCodex: Bool {
    ["originator", "user-agent"].contains {
      request.headers.first(name: $0)?.lowercased().hasPrefix("codex") == true
    }
  }
}
