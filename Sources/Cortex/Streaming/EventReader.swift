package import HTTPClient
import JSON
package import LLMProtocols
import NIOCore
package import Providers

/// Reads the server-sent events of a provider's response.
package struct EventReader: Sendable {
  package let response: HTTPUpstreamResponse
  package let span: GenAISpan?
  private let reply: ProviderReply
  private var parser = ServerSentEventParser(
    limits: .init(lineBytes: 16 << 20, eventBytes: 16 << 20))

  /// Creates a reader for a response with server-sent events, whose body nothing else reads.
  package init(_ reply: ProviderReply) {
    self.reply = reply
    response = reply.response
    span = reply.span
  }

  /// Returns the events that the next read completes, without comments and heartbeats, or `nil` at
  /// the end of the body.
  ///
  /// - Throws: `APIError` if the stream is truncated, stalled or malformed, or `CancellationError`.
  package mutating func next() async throws -> [ServerSentEvent]? {
    var events: [ServerSentEvent]?
    _ = try await read {
      events = $0
      return false
    }
    return events
  }

  /// Passes the events of each read to `consume`, until that returns `false` or the body ends. The
  /// task stays suspended meanwhile; see `HTTPUpstreamResponse.read(while:)`.
  ///
  /// - Returns: `false` at the end of the body.
  /// - Throws: What `next()` and `consume` throw.
  mutating func read(while consume: ([ServerSentEvent]) throws -> Bool) async throws -> Bool {
    var failure: (any Error)?
    let hasMore: Bool
    do {
      hasMore = try await response.read { [span] bytes in
        do { return try consume(Self.parse(bytes, with: &parser, span)) } catch { failure = error }
        return false
      }
    } catch {
      if error.kind == .timedOut { reply.recordStall() }
      throw Self.streamError(for: error)
    }
    if let failure { throw failure }
    return hasMore
  }

  private static func streamError(for error: HTTPUpstreamError) -> any Error {
    switch error.kind {
    case .cancelled: CancellationError()
    case .timedOut: APIError(.stalledStream)
    case .shutDown: APIError.stopping
    default: APIError(.truncatedStream)
    }
  }

  private static func parse(
    _ bytes: ByteBuffer, with parser: inout ServerSentEventParser, _ span: GenAISpan?
  ) throws(APIError) -> [ServerSentEvent] {
    var events: [ServerSentEvent] = []
    do {
      try parser.parse(bytes.readableBytesSpan) { element in
        guard case .event(let event) = element, !event.isHeartbeat else { return }
        span?.recordResponse(event.data)
        events.append(event)
      }
    } catch {
      throw APIError(.malformedStream)
    }
    return events
  }
}

extension ServerSentEvent {
  private static let heartbeatNames: Set<String> = [
    "ping", "keepalive", "keep-alive", "keep_alive", "heartbeat",
  ]
  /// Longer data is not examined, so that ordinary events are parsed only once.
  private static let maximumHeartbeatBytes = 96

  /// Whether the event only keeps the provider's connection open.
  ///
  /// Providers and proxies send empty data, `event: ping`, `data: ping` or
  /// `data: {"type":"ping"}`. OpenAI's SDKs would take each of them for a part of the response.
  fileprivate var isHeartbeat: Bool {
    if !name.isEmpty, name != "message" { return Self.heartbeatNames.contains(name) }
    guard data.count <= Self.maximumHeartbeatBytes else { return false }
    // Some proxies wrap a comment in a data field.
    let text = String(decoding: data.filter { $0 > UInt8(ascii: " ") }, as: UTF8.self)
    if text.isEmpty || text == "{}" || text.hasPrefix(":") { return true }
    guard let root = try? JSONDocument(parsing: data).root else {
      return Self.heartbeatNames.contains(text.lowercased())
    }
    return Self.heartbeatNames.contains(root.member("type")?.string ?? "")
  }
}
