import Agent
import Core
import JSON
import NIOHTTP1

/// A client for GitHub's REST API (https://docs.github.com/rest).
struct GitHubAPI: Sendable {
  static let json = "application/vnd.github+json"
  /// The media type that requests a file's raw contents.
  static let raw = "application/vnd.github.raw+json"

  let service: ServiceAPI
  private let credentials: HTTPHeaders
  private let time: any TimeSource

  init(_ service: ServiceAPI, token: String, time: any TimeSource) {
    self.service = service
    credentials = ["authorization": "Bearer \(token)"]
    self.time = time
  }

  /// Sends a GET request for a percent-encoded path.
  ///
  /// - Returns: Nil on 404. GitHub does not distinguish a missing resource from a forbidden one.
  func find(
    _ path: String, _ query: [(String, String)] = [], accept: String = json,
    limit: Int = ServiceAPI.maximumResponseBytes
  ) async throws -> WebResponse? {
    let response = try await service.send(
      WebRequest(
        .GET, service.address(path, query),
        headers: ["accept": accept, "x-github-api-version": "2022-11-28"],
        credentials: credentials, limit: limit))
    switch response.status {
    case 200: return response
    case 404: return nil
    default: throw failure(response)
    }
  }

  /// Like `find`, but throws on 404. `subject` names the resource in the error: `The file a/b`.
  func get(
    _ path: String, _ query: [(String, String)] = [], _ subject: String
  ) async throws -> JSONValue {
    guard let response = try await find(path, query) else { throw Self.missing(subject) }
    return try service.json(response)
  }

  static func missing(_ subject: String) -> ToolError {
    ToolError("\(subject) does not exist on GitHub, or the token has no access to it.")
  }

  private func failure(_ response: WebResponse) -> ToolError {
    let message = ((try? service.json(response))?["message"]?.string ?? "").oneLine()
    switch response.status {
    case 401:
      return ToolError(
        "GitHub rejected the token: the operator must renew it.")
    case 403, 429:
      // https://docs.github.com/rest/using-the-rest-api/rate-limits-for-the-rest-api
      if let seconds = response.retryAfter { return service.rateLimited(for: seconds) }
      if response.header("x-ratelimit-remaining") == "0" {
        let reset = response.header("x-ratelimit-reset").flatMap { Int64($0) }
        return service.rateLimited(
          for: reset.map { $0.subtractingReportingOverflow(Int64(time.unixSeconds)).partialValue })
      }
      if response.status == 429 || message.lowercased().contains("rate limit") {
        return service.rateLimited(for: nil)
      }
      return ToolError("The token may not read this on GitHub: \(message)")
    case 410: return ToolError("This was deleted on GitHub: \(message)")
    case 500...: return service.serverError(response)
    default: return ToolError("GitHub refused (\(response.status)): \(message)")
    }
  }
}

/// The first and last pages of a paginated list.
struct GitHubList {
  static let pageSize = 100

  var first: [JSONValue]
  /// The number of entries between `first` and `last`.
  var omittedCount: Int
  var last: [JSONValue]

  var all: [JSONValue] { first + last }
}

extension GitHubAPI {
  /// Fetches at most `pages` pages: the first one and the last ones.
  func list(_ path: String, pages: Int = 3) async throws -> GitHubList {
    let (first, count) = try await page(1, of: path)
    var list = GitHubList(first: first, omittedCount: 0, last: [])
    guard count > 1 else { return list }
    let start = max(2, count - pages + 2)
    list.omittedCount = (start - 2) * GitHubList.pageSize
    for number in start..<start + min(pages - 1, count - start + 1) {
      list.last += try await page(number, of: path).entries
    }
    return list
  }

  /// Returns the entries of one page and the total number of pages.
  private func page(_ number: Int, of path: String) async throws -> (
    entries: [JSONValue], count: Int
  ) {
    let query = [("per_page", String(GitHubList.pageSize)), ("page", String(number))]
    guard let response = try await find(path, query) else { return ([], number) }
    guard let entries = try service.json(response).array else { throw service.unexpectedResponse }
    return (Array(entries.prefix(GitHubList.pageSize)), Self.lastPage(response.header("link")))
  }

  /// Returns the number of the last page from a `Link` header
  /// (https://docs.github.com/rest/using-the-rest-api/using-pagination-in-the-rest-api).
  static func lastPage(_ links: String?) -> Int {
    let link = links?.split(separator: ",").first { $0.contains("rel=\"last\"") }
    let query = link?.split(separator: ">").first?.split(separator: "?").last
    let page = query?.split(separator: "&").first { $0.hasPrefix("page=") }
    let number = page.flatMap { Int($0.dropFirst(5)) } ?? 1
    return (1...1_000_000).contains(number) ? number : 1
  }
}
