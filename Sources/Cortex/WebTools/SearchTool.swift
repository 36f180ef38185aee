package import Agent
import Core
package import HTTPClient
package import JSON
import NIOCore
import NIOHTTP1

/// The `web_search` tool. It uses a SearXNG-compatible server, which must allow the `json` format
/// (https://docs.searxng.org/dev/search_api.html).
package struct SearchTool: AgentTool {
  /// A page that the search found. Its fields are untrusted text.
  package struct Hit: Sendable {
    package let title: String
    package let url: String
    /// A few words of the page.
    package let snippet: String
    /// The publication date, such as `2027-01-31`, or an empty string.
    package let date: String
  }

  private static let maximumResults = 10
  private static let maximumFieldLength = 500

  private let upstream: HTTPUpstream
  /// The server's base path, without a trailing slash.
  private let path: String

  package init(_ upstream: HTTPUpstream, path: String) {
    self.upstream = upstream
    self.path = path
  }

  /// The search server's host, in lower case.
  package var host: String { upstream.configuration.origin.host.lowercased() }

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

  package func target(of arguments: JSONValue) -> ToolTarget? {
    ToolTarget(.search, host: host)
  }

  package func call(
    _ arguments: JSONValue, progress: @Sendable (String) -> Void
  ) async throws -> ToolResult {
    let arguments = ToolArguments(arguments)
    let query = try arguments.string("query")
    let page = try arguments.integer("page", in: 1...100) ?? 1
    progress("searching for \(query)")
    let (answers, hits) = try await search(query, page: page)
    let parts =
      answers.map { "Answer: \($0)" }
      + hits.enumerated().map { index, hit in
        "\(index + 1). \(hit.title)\(hit.date.isEmpty ? "" : " (\(hit.date))")\n\(hit.url)\n\(hit.snippet)"
      }
    var result = ToolResult(
      parts.isEmpty
        ? "Nothing was found: try different search terms." : parts.joined(separator: "\n\n"),
      source: "results of a search for \(query)")
    // Not every server reports the engines that have failed.
    result.isCacheable = !parts.isEmpty
    return result
  }

  /// Returns the server's direct answers, and up to ten hits whose URL `isWanted` accepts.
  ///
  /// - Throws: `ToolError`, `HTTPUpstreamError` or `CancellationError`.
  package func search(
    _ query: String, page: Int = 1, isWanted: (String) -> Bool = { _ in true }
  ) async throws -> (answers: [String], hits: [Hit]) {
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
    // Newer versions return objects instead of strings.
    let answers = ((try? root.field("answers"))?.elements ?? []).prefix(3).compactMap {
      ($0.string ?? (try? $0.field("answer"))?.string).map {
        String($0.prefix(Self.maximumFieldLength))
      }
    }
    let hits = ((try? root.field("results"))?.elements ?? []).map { result in
      func field(_ name: String, length: Int = Self.maximumFieldLength) -> String {
        String(((try? result.field(name))?.string ?? "").prefix(length))
      }
      return Hit(
        title: field("title"), url: field("url"), snippet: field("content"),
        date: field("publishedDate", length: 10))
    }
    // SearXNG responds with status 200 even if no engine has.
    let failedEngines = (try? root.field("unresponsive_engines"))?.elementCount ?? 0
    if answers.isEmpty, hits.isEmpty, failedEngines > 0 {
      throw ToolError(
        "The search is unavailable: \(failedEngines) engines have failed, and no other has found anything."
      )
    }
    return (answers, Array(hits.filter { isWanted($0.url) }.prefix(Self.maximumResults)))
  }
}
