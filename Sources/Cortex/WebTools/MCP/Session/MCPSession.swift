import Core
import JSON

/// What a server and this client have agreed on.
struct MCPSession: Sendable {
  /// Revisions of the protocol that begin with a handshake, the one that is proposed first.
  static let revisions = ["2025-11-25", "2025-06-18", "2025-03-26", "2024-11-05"]

  /// Of this client, from 1: which one it is.
  let number: Int
  let revision: String
  /// Given by servers that remember something between requests.
  let id: String?
  /// Where the server was found, after redirects.
  let address: WebAddress
  let offersTools: Bool

  /// Reads the response to `initialize`.
  init(
    _ response: MCPResponse, from server: MCPServer, number: Int, address: WebAddress
  ) throws(MCPError) {
    let revision: String?
    do throws(JSONError) {
      revision = try response.result.field("protocolVersion")?.string
      offersTools = try response.result.field("capabilities", "tools")?.isObject ?? false
    } catch {
      throw MCPError(.malformed, server, "sends no JSON that can be read", cause: error)
    }
    guard let revision else {
      throw MCPError(.malformed, server, "does not say which revision of the protocol it speaks")
    }
    guard Self.revisions.contains(revision) else {
      throw MCPError(
        .malformed, server,
        "speaks revision \(revision.oneLine(to: 20)) of the protocol; this client knows "
          + Self.revisions.joined(separator: ", "))
    }
    if let id = response.sessionID, !Self.isAllowed(id) {
      throw MCPError(.malformed, server, "gives its session an id that is no visible ASCII")
    }
    self.number = number
    self.revision = revision
    self.address = address
    id = response.sessionID
  }

  private static func isAllowed(_ id: String) -> Bool {
    (1...4096).contains(id.utf8.count) && id.utf8.allSatisfy { $0 > 0x20 && $0 < 0x7f }
  }
}

/// The result of a request.
struct MCPResponse: Sendable {
  let result: JSONNode
  /// From the head of the answer.
  let sessionID: String?
}
