/// One event of a `text/event-stream`.
///
/// Reference: https://html.spec.whatwg.org/multipage/server-sent-events.html
package struct ServerSentEvent: Sendable, Hashable {
  /// The name given by `event:`; empty means `message`.
  package var name: String
  /// The bytes of all `data:` lines, joined by line feeds. Not checked to be UTF-8: whoever
  /// decodes them must do that, as the JSON reader does.
  package var data: [UInt8]
  /// The last event id of the stream when this event was complete, whether this or an earlier event
  /// brought it; empty if none did.
  package var id: String

  package init(name: String = "", data: [UInt8], id: String = "") {
    self.name = name
    self.data = data
    self.id = id
  }

  package init(name: String = "", data: String, id: String = "") {
    self.init(name: name, data: Array(data.utf8), id: id)
  }
}

/// What a stream consists of.
package enum ServerSentElement: Sendable, Hashable {
  case event(ServerSentEvent)
  /// A line that starts with a colon, without it; only if the parser was asked to report them.
  case comment([UInt8])
  /// How long the server wants its readers to wait before they connect again.
  case retry(milliseconds: Int)
}
