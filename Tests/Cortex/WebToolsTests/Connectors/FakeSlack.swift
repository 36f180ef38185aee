import Agent
import JSON
import NIOHTTP1
import WebTools

/// A strict fake of Slack's Web API for one workspace. Errors have status 200.
struct FakeSlack: Sendable {
  static let token = "xoxb-geheim"

  /// What `conversations.info` says of a channel.
  var channels = [
    "C1":
      #"{"name": "general", "is_channel": true, "is_private": false, "is_im": false, "is_mpim": false}"#
  ]
  /// Threads by their first message's timestamp.
  var threads: [String: [(time: String, fields: String)]] = [:]
  var users: [String: String] = [:]
  /// What `files.info` says.
  var files: [String: String] = [:]
  /// File contents by URL.
  var contents: [String: [UInt8]] = [:]
  var maximumPage = 1000
  /// Overrides the response for a method.
  var errorOverrides: [String: (status: Int, headers: HTTPHeaders, body: String)] = [:]

  var client: FakeWebClient { FakeWebClient(payload: payload) }

  func connector(_ client: FakeWebClient) -> SlackConnector {
    SlackConnector(client: client, token: Self.token)
  }

  func open(_ text: String) async throws -> ToolResult { try await connector(client).open(text) }

  func failure(of text: String) async throws -> String {
    try await connector(client).failure(of: text)
  }

  private func payload(_ request: WebRequest) -> WebResponse {
    let isAllowed =
      request.credentials["authorization"] == ["Bearer \(Self.token)"]
      && !request.headers.contains(name: "authorization")
    switch "\(request.address.origin)" {
    case "https://slack.com" where request.address.path.hasPrefix("/api/"):
      guard isAllowed else { return refuse(request, "not_authed") }
      return method(request, String(request.address.path.dropFirst(5)))
    case "https://files.slack.com":
      guard isAllowed, let bytes = contents[request.address.description] else {
        return request.payload("", status: 302, ["location": "https://x.slack.com/?redir=x"])
      }
      return request.payload(bytes, type: "application/octet-stream")
    default: return request.payload("the token went to a stranger", status: 500)
    }
  }

  private func refuse(_ request: WebRequest, _ code: String) -> WebResponse {
    request.payload(#"{"ok": false, "error": "\#(code)"}"#)
  }

  private func method(_ request: WebRequest, _ name: String) -> WebResponse {
    if let refusal = errorOverrides[name] {
      return request.payload(refusal.body, status: refusal.status, refusal.headers)
    }
    let fields = request.fields
    func find(_ key: String, _ values: [String: String], _ member: String) -> WebResponse {
      guard let value = fields[key].flatMap({ values[$0] }) else {
        return refuse(request, "\(member)_not_found")
      }
      return request.payload(#"{"ok": true, "\#(member)": \#(value)}"#)
    }
    switch name {
    case "conversations.info": return find("channel", channels, "channel")
    case "users.info": return find("user", users, "user")
    case "files.info": return find("file", files, "file")
    case "conversations.replies": return replies(request, fields)
    default: return refuse(request, "unknown_method")
    }
  }

  private func replies(_ request: WebRequest, _ fields: [String: String]) -> WebResponse {
    guard channels[fields["channel"] ?? ""] != nil else {
      return refuse(request, "channel_not_found")
    }
    let time = fields["ts"] ?? ""
    // Requesting a reply returns only that message.
    let messages =
      threads[time] ?? threads.values.joined().filter { $0.time == time }
    guard !messages.isEmpty else { return refuse(request, "thread_not_found") }
    let start = fields["cursor"].flatMap { Int($0.dropFirst(2)) } ?? 0
    let size = min(maximumPage, fields["limit"].flatMap { Int($0) } ?? 1000)
    let thread = threads.first { $0.value.contains { $0.time == time } }?.key ?? ""
    let page = messages.dropFirst(start).prefix(size).map {
      #"{"type": "message", "ts": "\#($0.time)", "thread_ts": "\#(thread)", \#($0.fields)}"#
    }
    let next = start + size < messages.count ? "c=\(start + size)" : ""
    return request.payload(
      #"{"ok": true, "messages": [\#(page.joined(separator: ","))], "#
        + #""has_more": \#(!next.isEmpty), "response_metadata": {"next_cursor": "\#(next)"}}"#)
  }
}
