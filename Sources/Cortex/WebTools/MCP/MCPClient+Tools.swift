import JSON
import Synchronization

/// The tools of a server that are offered, and why others are not.
package struct MCPToolList: Sendable {
  package var tools: [MCPTool] = []
  /// In words for whoever runs this process.
  package var leftOut: [String] = []
}

extension MCPClient {
  /// Of one list. A server that gives cursors for ever does not keep anybody.
  private static let maximumPages = 64

  /// What the server offers: as it was read a short while ago, unless the server has said since that it
  /// has changed.
  package func tools() async throws(MCPError) -> MCPToolList {
    let (known, change) = listing.withLock {
      ($0.current(lifetime: server.listLifetime), $0.change)
    }
    if let known { return known }
    let list = try await readTools()
    listing.withLock { $0.keep(list, change: change) }
    return list
  }

  /// Reads page after page (https://modelcontextprotocol.io/specification/2025-11-25/server/utilities/pagination).
  private func readTools() async throws(MCPError) -> MCPToolList {
    guard try await session().offersTools else {
      return MCPToolList(leftOut: ["all: the server says that it has no tools"])
    }
    var reader = ToolListReader(server)
    var cursor: String?
    for _ in 0..<Self.maximumPages {
      let request = RPCRequest(
        method: "tools/list", params: cursor.map { ["cursor": .string($0)] })
      let page = try await self.request(request, within: server.choreTimeout)
      do throws(JSONError) {
        for entry in try page.field("tools")?.elements ?? [] { reader.add(entry) }
        let next = try page.field("nextCursor")?.string
        guard let next, !next.isEmpty, next != cursor, !reader.isFull else {
          return reader.list(for: self)
        }
        cursor = next
      } catch {
        throw MCPError(.malformed, server, "sends a list that cannot be read", cause: error)
      }
    }
    return reader.list(for: self)
  }
}
