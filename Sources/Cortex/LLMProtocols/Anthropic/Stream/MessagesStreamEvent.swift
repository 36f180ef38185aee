import JSON

/// An event of a Messages API stream
/// (https://platform.claude.com/docs/en/build-with-claude/streaming).
package struct MessagesStreamEvent: Sendable, Hashable {
  /// The event name, which is also the `type` in its data.
  package enum Kind: String, Sendable {
    case messageStart = "message_start"
    case contentBlockStart = "content_block_start"
    case contentBlockDelta = "content_block_delta"
    case contentBlockStop = "content_block_stop"
    case messageDelta = "message_delta"
    case messageStop = "message_stop"
    case ping
    case error
  }

  package let kind: Kind
  package let data: [UInt8]

  /// `body` writes the members after `type`.
  init(_ kind: Kind, reserving capacity: Int = 128, _ body: (inout JSONWriter) -> Void = { _ in }) {
    self.kind = kind
    var writer = JSONWriter(reserving: capacity)
    writer.object { object in
      object.field("type", kind.rawValue)
      body(&object)
    }
    data = writer.bytes
  }

  private init(error: MessagesError) {
    kind = .error
    data = error.encoded()
  }

  /// A keep-alive. It may be sent at any time, even before the first event.
  package static let ping = MessagesStreamEvent(.ping)

  /// The event that ends a failed stream.
  package static func error(_ error: MessagesError) -> Self { Self(error: error) }
}
