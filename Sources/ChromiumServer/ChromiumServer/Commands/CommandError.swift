import JSON

/// The answer to a command that does not go to the browser.
struct CommandError: Error, Hashable {
  var id: Int?
  var session: String?
  /// As JSON-RPC numbers errors.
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
