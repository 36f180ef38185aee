import Agent
import Core
import JSON
import NIOHTTP1
import TestSupport
import WebTools

/// A strict fake of GitHub's API for the repository `o/r`.
struct FakeGitHub: Sendable {
  static let token = "ghp_geheim"

  /// File contents by ref, then by path.
  var states: [String: [String: String]] = [:]
  var tags: Set<String> = []
  /// Responses by path and query. The prefix `/repos/o/r` is omitted.
  var answers: [String: String] = [:]
  /// Paginated lists.
  var lists: [String: [String]] = [:]
  /// Overrides every response.
  var refusal: (status: Int, headers: HTTPHeaders, body: String)?

  var client: FakeWebClient { FakeWebClient(payload: payload) }

  func connector(_ client: FakeWebClient) -> GitHubConnector {
    GitHubConnector(client: client, token: Self.token, time: ManualTime(unixSeconds: 1_800_000_000))
  }

  func open(_ text: String) async throws -> String {
    try await connector(client).open(text).text
  }

  func failure(of text: String) async throws -> String {
    try await connector(client).failure(of: text)
  }

  private func payload(_ request: WebRequest) -> WebResponse {
    guard "\(request.address.origin)" == "https://api.github.com", request.method == .GET,
      request.headers.first(name: "user-agent") != nil,
      !request.headers.contains(name: "authorization"),
      request.headers.first(name: "x-github-api-version") == "2022-11-28"
    else { return request.payload(#"{"message": "the request is wrong"}"#, status: 400) }
    guard request.credentials["authorization"] == ["Bearer \(Self.token)"] else {
      return request.payload(#"{"message": "Bad credentials"}"#, status: 401)
    }
    if let refusal { return request.payload(refusal.body, status: refusal.status, refusal.headers) }
    let path = request.address.path
    let root = "/repos/o/r"
    let rest = path.hasPrefix(root) ? String(path.dropFirst(root.count)) : path
    if rest == "/contents" || rest.hasPrefix("/contents/") {
      return contents(request, PercentEncoding.decodeText(rest.dropFirst(10).utf8) ?? "?")
    }
    if rest.hasPrefix("/git/matching-refs/") { return references(request, rest.dropFirst(19)) }
    if let list = lists[rest] { return page(of: list, request) }
    return answers[rest].map { request.payload($0) } ?? missing(request)
  }

  private func missing(_ request: WebRequest) -> WebResponse {
    request.payload(#"{"message": "Not Found", "status": "404"}"#, status: 404)
  }

  private func contents(_ request: WebRequest, _ path: String) -> WebResponse {
    guard let files = states[request.fields["ref"] ?? "main"] else { return missing(request) }
    if let text = files[path] {
      if request.headers.first(name: "accept") == "application/vnd.github.raw+json" {
        return request.payload(text, type: "application/vnd.github.raw+json; charset=utf-8")
      }
      return request.payload(#"{"type": "file", "name": "x", "content": ""}"#)
    }
    var entries: [String: JSONValue] = [:]
    for (file, text) in files where path.isEmpty || file.hasPrefix(path + "/") {
      let parts = file.dropFirst(path.isEmpty ? 0 : path.utf8.count + 1).split(separator: "/")
      let name = String(parts[0])
      let isFile = parts.count == 1
      entries[name] = [
        "name": .string(name), "type": isFile ? "file" : "dir",
        "git_url": "https://api.github.com/",
        "size": .number(String(isFile ? text.utf8.count : 0)),
      ]
    }
    if entries.isEmpty { return missing(request) }
    let list = entries.sorted { $0.key < $1.key }.map(\.value)
    return request.payload(JSONValue.array(list).encoded, type: "application/json; charset=utf-8")
  }

  private func references(_ request: WebRequest, _ start: Substring) -> WebResponse {
    let names = states.keys.map { (tags.contains($0) ? "refs/tags/" : "refs/heads/") + $0 }
    let found = names.filter { $0.hasPrefix("refs/\(start)") }.sorted()
    let list = found.map { ["ref": .string($0)] as JSONValue }
    return request.payload(JSONValue.array(list).encoded, type: "application/json")
  }

  private func page(of list: [String], _ request: WebRequest) -> WebResponse {
    let size = min(100, request.fields["per_page"].flatMap { Int($0) } ?? 30)
    let page = request.fields["page"].flatMap { Int($0) } ?? 1
    let last = max(1, (list.count + size - 1) / size)
    let entries = list.dropFirst((page - 1) * size).prefix(size)
    var headers: HTTPHeaders = [:]
    if page < last {
      let link = { (page: Int) in
        "<https://api.github.com/repositories/1/x?per_page=\(size)&page=\(page)>"
      }
      headers.add(
        name: "link", value: "\(link(page + 1)); rel=\"next\", \(link(last)); rel=\"last\"")
    }
    return request.payload("[\(entries.joined(separator: ","))]", headers)
  }
}
