package import JSON

/// A DevTools Protocol event.
package struct CDPEvent: Sendable {
  /// The domain and name, such as `Page.loadEventFired`.
  package let method: String
  /// The session ID, or nil for an event of the browser target.
  package let session: String?
  /// The parameters. They keep the whole message in memory.
  package let params: JSONNode?

  /// Returns a parameter, or nil if it is missing or duplicated.
  package subscript(name: String) -> JSONNode? { params?[name] }
}

extension JSONNode {
  /// Returns a member, or nil if it is missing or duplicated.
  package subscript(name: String) -> JSONNode? { (try? field(name)) ?? nil }
}

/// A message from the browser: a reply or an event.
enum CDPMessage: Sendable {
  case reply(id: Int, Result<JSONNode, ErrorReply>)
  case event(CDPEvent)

  struct ErrorReply: Error, Hashable {
    let code: Int
    let message: String
  }

  init(parsing bytes: [UInt8], limits: JSONDocument.Limits) throws(CDPError) {
    do throws(JSONError) {
      let root = try JSONDocument(parsing: bytes, limits: limits).root
      if let id = try root.field("id")?.integer {
        if let error = try root.field("error") {
          let data = try error.field("data")?.string.map { " (\($0))" } ?? ""
          self = .reply(
            id: id,
            .failure(
              ErrorReply(
                code: try error.field("code")?.integer ?? 0,
                message: (try error.field("message")?.string ?? "no reason given") + data)))
          return
        }
        if let result = try root.field("result") {
          self = .reply(id: id, .success(result))
          return
        }
      } else if let method = try root.field("method")?.string {
        self = .event(
          CDPEvent(
            method: method, session: try root.field("sessionId")?.string,
            params: try root.field("params")))
        return
      }
    } catch {
      throw CDPError(.malformed, "the browser sent invalid JSON", cause: error)
    }
    throw CDPError(.malformed, "the browser sent a message that is neither a reply nor an event")
  }

  /// Encodes a command.
  static func command(
    id: Int, _ method: String, _ params: JSONValue?, session: String?
  ) -> [UInt8] {
    var writer = JSONWriter()
    writer.object { writer in
      writer.field("id", id)
      writer.field("method", method)
      if let params {
        writer.key("params")
        params.write(to: &writer)
      }
      if let session { writer.field("sessionId", session) }
    }
    return writer.bytes
  }
}
