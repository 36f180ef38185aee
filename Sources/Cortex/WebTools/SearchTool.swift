package import Agent
import Core
package import HTTPClient
package import JSON
import NIOCore
import NIOHTTP1

/// The `web_search` tool. It uses a SearXNG-compatible server, which must allow the `json` format
/// (https://docs.searxng.org/dev/search_api.html).
package struct SearchTool: AgentTool {
  private static let maximumResults = 10
  private static let maximumFieldLength = 500

  private let upstream: HTTPUpstream
  /// The server's base path, without a trailing slash.
  private let path: String

  package init(_ upstream: HTTPUpstream, path: String) {
    self.upstream = upstream
    self.path = path
  }

  package let definition = ToolDefinition(
    name: "web_search",
    description: """
      Searches the web. Gives up to ten titles with their addresses and a few words of each page: open \
      those that look right to read them.
      """,
    parameters: [
      "type": "object",
      "properties": [
        "query": ["type": "string"],
        "page": ["type": "integer", "description": "2 or higher for more results"],
      ],
      "required": ["query"],
    ], isCacheable: true)

  package func call(
    _ arguments: JSONValue, progress: @Sendable (String) -> Void
  ) async throws -> ToolResult {
    let arguments = ToolArguments(arguments)
    let query = try arguments.string("query")
    let page = try arguments.integer("page", in: 1...100) ?? 1
    progress("searching for \(query)")
    let target =
      "\(path)/search?q=\(PercentEncoding.encode(query))&format=json&pageno=\(page)"
    let body: ByteBuffer
    do {
      let response = try await upstream.send(
        HTTPUpstreamRequest(.GET, target, headers: ["Accept": "application/json"]))
      body = try await response.collect(upTo: 4 << 20)
      guard response.status == 200 else {
        throw ToolError("The search failed (status \(response.status)).")
      }
    } catch let error as HTTPUpstreamError {
      // Not a `ToolError`: the message reveals the server's address and belongs in the log.
      try Task.checkCancellation()
      throw error
    }
    guard let root = try? JSONDocument(parsing: Array(body.readableBytesView)).root else {
      throw ToolError("The search failed: the response is not valid JSON.")
    }
    let text = Self.text(root)
    var result = ToolResult(
      text ?? "Nothing was found: try different search terms.",
      source: "results of a search for \(query)")
    // An empty result may only mean that the search engines were rate limited.
    result.isCacheable = text != nil
    return result
  }

  /// Formats the results, or returns nil if there are none.
  private static func text(_ root: JSONNode) -> String? {
    let answers = (try? root.field("answers"))?.elements ?? []
    // Newer versions return objects instead of strings.
    var parts = answers.prefix(3).compactMap {
      ($0.string ?? (try? $0.field("answer"))?.string).map {
        "Answer: \($0.prefix(maximumFieldLength))"
      }
    }
    let results = (try? root.field("results"))?.elements ?? []
    for (index, result) in results.prefix(maximumResults).enumerated() {
      func field(_ name: String) -> Substring {
        ((try? result.field(name))?.string ?? "").prefix(maximumFieldLength)
      }
      let date = field("publishedDate").prefix(10)
      parts.append(
        """
        \(index + 1). \(field("title"))\(date.isEmpty ? "" : " (\(date))")
        \(field("url"))
        \(field("content"))
        """)
    }
    return parts.isEmpty ? nil : parts.joined(separator: "\n\n")
  }
}
