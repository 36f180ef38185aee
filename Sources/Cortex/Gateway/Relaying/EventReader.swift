import LLMProtocols
import NIOCore

/// Takes the bytes of a provider apart.
struct EventReader: Sendable {
  /// Longer events are refused: nobody knows what to make of them.
  private static var limits: ServerSentEventParser.Limits {
    .init(lineBytes: 16 << 20, eventBytes: 16 << 20)
  }

  private var parser = ServerSentEventParser(limits: limits)

  /// The events that are whole now.
  ///
  /// - Throws: if the bytes are no events.
  mutating func read(_ bytes: ByteBuffer) throws(APIError) -> [ServerSentEvent] {
    do {
      return try parser.parse(bytes.readableBytesView).compactMap { element in
        if case .event(let event) = element { event } else { nil }
      }
    } catch {
      throw APIError(.unreadableStream)
    }
  }
}
