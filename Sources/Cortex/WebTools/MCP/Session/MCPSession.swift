import Core
import JSON

/// A session with a Model Context Protocol (MCP) server, as negotiated by `initialize`.
struct MCPSession: Sendable {
  /// The supported protocol revisions. The client proposes the first.
  static let revisions = ["2025-11-25", "2025-06-18", "2025-03-26", "2024-11-05"]

  /// Distinguishes this session from the one it replaces.
  let sequenceNumber: Int
  let revision: String
  /// The `Mcp-Session-Id`, which only stateful servers assign.
  let id: String?
  /// The endpoint after redirects.
  let address: WebAddress
  let offersTools: Bool
  /// The server's advice to the model on using its tools.
  let instructions: String?

  /// Reads the response to `initialize`.
  init(
    _ response: MCPResponse, from server: MCPServer, sequenceNumber: Int, address: WebAddress
  ) throws(MCPError) {
    let revision: String?
    do throws(JSONError) {
      revision = try response.result.field("protocolVersion")?.string
      offersTools = try response.result.field("capabilities", "tools")?.isObject ?? false
      instructions = try response.result.field("instructions")?.string
    } catch {
      throw MCPError(.malformed, server, "sent invalid JSON", cause: error)
    }
    guard let revision else {
      throw MCPError(.malformed, server, "did not report its protocol revision")
    }
    guard Self.revisions.contains(revision) else {
      throw MCPError(
        .malformed, server,
        "uses protocol revision \(revision.oneLine(to: 20)); this client supports "
          + Self.revisions.joined(separator: ", "))
    }
    if let id = response.sessionID, !Self.isAllowed(id) {
      throw MCPError(.malformed, server, "sent a session ID that is not visible ASCII")
    }
    self.sequenceNumber = sequenceNumber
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
  /// The `Mcp-Session-Id` response header.
  let sessionID: String?
}
