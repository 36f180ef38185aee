import JSON
import LLMProtocols
import NIOCore

/// Takes the bytes of a provider apart.
struct EventReader: Sendable {
  /// Longer events are refused: nobody knows what to make of them.
  private static var limits: ServerSentEventParser.Limits {
    .init(lineBytes: 16 << 20, eventBytes: 16 << 20)
  }

  private var parser = ServerSentEventParser(limits: limits)

  /// Returns the events that `bytes` completes, without the provider's comments and heartbeats.
  ///
  /// - Throws: if the bytes are no events.
  mutating func read(_ bytes: ByteBuffer) throws(APIError) -> [ServerSentEvent] {
    do {
      return try parser.parse(bytes.readableBytesView).compactMap { element in
        if case .event(let event) = element, !event.isHeartbeat { event } else { nil }
      }
    } catch {
      throw APIError(.unreadableStream)
    }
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
