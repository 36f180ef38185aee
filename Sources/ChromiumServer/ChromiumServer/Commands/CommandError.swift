import JSON

/// The error reply to a DevTools command that the server rejects. It echoes `id` and `sessionId`.
struct CommandError: Error, Hashable {
  var id: Int?
  var session: String?
  /// A JSON-RPC error code.
  var code: Int
  var reason: String

  /// The message for the client.
  var reply: String {
    var writer = JSONWriter()
    writer.object { writer in
      if let id { writer.field("id", id) }
      writer.object("error") { writer in
        writer.field("code", code)
        writer.field("message", reason)
      }
      if let session { writer.field("sessionId", session) }
    }
    return writer.string
  }
}
