/// An HTTP response for a ``ScriptedServer`` to send.
package struct ScriptedResponse: Sendable, Hashable {
  package var status: Int
  /// Lines such as `Location: /`. The server adds `Content-Length`.
  package var headers: [String]
  package var body: String

  package init(status: Int = 200, headers: [String] = [], body: String = "") {
    self.status = status
    self.headers = headers
    self.body = body
  }
}
