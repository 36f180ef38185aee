/// An event of a `text/event-stream`
/// (https://html.spec.whatwg.org/multipage/server-sent-events.html).
package struct ServerSentEvent: Sendable, Hashable {
  /// The name given by `event:`; empty means `message`.
  package var name: String
  /// The `data:` lines, joined by line feeds. They are not validated as UTF-8.
  package var data: [UInt8]
  /// The last event ID, from this or an earlier event. Empty if there was none.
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

/// An element of an event stream.
package enum ServerSentElement: Sendable, Hashable {
  case event(ServerSentEvent)
  /// The delay before a client should reconnect.
  case retry(milliseconds: Int)
}
