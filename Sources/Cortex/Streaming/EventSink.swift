import Accounting
import HTTPServer
package import LLMProtocols
import NIOCore

/// Receives the server-sent events of one response.
package protocol EventSink {
  /// Whether nothing was sent yet, so that an error can still become the HTTP status.
  var isUnsent: Bool { get }

  /// Sends events, suspending for backpressure.
  mutating func send(_ events: [ServerSentEvent]) async throws

  /// Sends events if that needs no waiting. Otherwise it sends none and returns `false`.
  mutating func trySend(_ events: [ServerSentEvent]) throws -> Bool

  /// Sends the last events of a failed response. They do not count as its first token.
  mutating func send(failure events: [ServerSentEvent]) async throws

  /// Sends a one-line comment to the connected client. Comments are not replayed on resumption.
  mutating func send(comment: String) async throws
}

extension EventSink {
  mutating func send(failure events: [ServerSentEvent]) async throws { try await send(events) }
}

/// Writes events directly to the client's connection.
struct ConnectionSink: EventSink {
  let exchange: HTTPExchange

  var isUnsent: Bool { exchange.isResponseUnsent }

  mutating func send(_ events: [ServerSentEvent]) async throws {
    try await exchange.write(ByteBuffer(bytes: Self.encode(events)))
  }

  mutating func trySend(_ events: [ServerSentEvent]) throws -> Bool {
    guard exchange.isWritable else { return false }
    try exchange.writeWithoutWaiting(Self.encode(events))
    return true
  }

  private static func encode(_ events: [ServerSentEvent]) -> [UInt8] {
    var bytes: [UInt8] = []
    bytes.reserveCapacity(events.reduce(0) { $0 + $1.data.count + $1.name.utf8.count + 32 })
    for event in events { ServerSentEventEncoder.append(event, to: &bytes) }
    return bytes
  }

  mutating func send(comment: String) async throws {
    try await exchange.write(ByteBuffer(bytes: ServerSentEventEncoder.comment(comment)))
  }
}

/// Wraps a sink, and records when the first events go to it.
struct FirstEventObserver<Sink: EventSink>: EventSink {
  var sink: Sink
  /// `nil` after the first events.
  var tracker: UsageTracker?

  var isUnsent: Bool { sink.isUnsent }

  mutating func send(_ events: [ServerSentEvent]) async throws {
    tracker.take()?.recordFirstToken()
    try await sink.send(events)
  }

  mutating func trySend(_ events: [ServerSentEvent]) throws -> Bool {
    tracker.take()?.recordFirstToken()
    return try sink.trySend(events)
  }

  mutating func send(failure events: [ServerSentEvent]) async throws { try await sink.send(events) }

  mutating func send(comment: String) async throws { try await sink.send(comment: comment) }
}

extension ServerSentEventEncoder {
  static func comment(_ text: String) -> [UInt8] {
    var bytes: [UInt8] = []
    appendComment(text.utf8, to: &bytes)
    return bytes
  }
}
