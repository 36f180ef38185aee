import Agent
import Core
import HTTPClient
import JSON
import NIOHTTP1

/// A client for Slack's Web API (https://docs.slack.dev/apis/web-api).
struct SlackAPI: Sendable {
  let service: ServiceAPI
  /// The origin of file downloads. It also receives the token.
  let files: HTTPOrigin
  private let credentials: HTTPHeaders

  init(_ service: ServiceAPI, files: HTTPOrigin, token: String) {
    self.service = service
    self.files = files
    credentials = ["authorization": "Bearer \(token)"]
  }

  func call(_ method: String, _ arguments: [(String, String)]) async throws -> JSONValue {
    let response = try await service.send(
      WebRequest(
        .GET, service.address("/\(method)", arguments), credentials: credentials,
        limit: ServiceAPI.maximumResponseBytes, redirects: 0))
    switch response.status {
    case 200: break
    case 429: throw service.rateLimited(for: response.retryAfter)
    case 500...: throw service.serverError(response)
    default: throw ToolError("Slack refused (\(response.status)).")
    }
    let payload = try service.json(response)
    // Slack reports errors with status 200.
    switch payload["ok"]?.bool {
    case true?: return payload
    case false?: throw failure(payload, response)
    case nil: throw service.unexpectedResponse
    }
  }

  private func failure(_ payload: JSONValue, _ response: WebResponse) -> ToolError {
    let code = (payload["error"]?.string ?? "unknown error").oneLine(to: 100)
    switch code {
    case "not_in_channel":
      return ToolError(
        "The bot is not in this Slack channel: a member must invite it first.")
    case "channel_not_found":
      return ToolError(
        "The bot cannot see this Slack channel: it is private, in another workspace, or deleted.")
    case "thread_not_found", "message_not_found":
      return ToolError("There is no such message on Slack; maybe it was deleted.")
    case "file_not_found", "file_deleted":
      return ToolError("There is no such file on Slack, or the bot cannot see it.")
    case "missing_scope":
      let scope = (payload["needed"]?.string ?? "it needs").oneLine(to: 100)
      return ToolError("The bot's token for Slack lacks the scope \(scope).")
    case "invalid_auth", "not_authed", "token_revoked", "token_expired", "account_inactive":
      return ToolError("Slack rejected the token: the operator must renew it.")
    case "ratelimited": return service.rateLimited(for: response.retryAfter)
    default: return ToolError("Slack refused: \(code)")
    }
  }

  /// Returns nil if the file is not hosted by Slack or access is denied.
  func download(_ file: SlackFile, limit: Int) async throws -> WebResponse? {
    guard let address = file.address, address.origin == files else { return nil }
    // Without access, Slack redirects to a login page.
    let response = try await service.send(
      WebRequest(.GET, address, credentials: credentials, limit: limit, redirects: 0))
    if response.status == 429 { throw service.rateLimited(for: response.retryAfter) }
    let isLogin = response.mediaType == "text/html" && file.mediaType != "text/html"
    return response.status == 200 && !isLogin ? response : nil
  }
}

/// A file attached to a message (https://docs.slack.dev/reference/objects/file-object).
struct SlackFile {
  let name: String
  let mediaType: String
  /// The download URL, which requires the token.
  let address: WebAddress?
  /// The permalink.
  let permalink: String?
  let size: Int?
  let isText: Bool

  init(_ value: JSONValue) {
    name = (value["title"]?.string ?? value["name"]?.string ?? "a file").oneLine()
    mediaType = (value["mimetype"]?.string ?? "").lowercased().oneLine(to: 100)
    address = value["url_private"]?.string.flatMap { WebAddress($0) }
    permalink = value["permalink"]?.string?.oneLine(to: 1000)
    size = value["size"]?.integer
    isText = value["mode"]?.string == "snippet" || FileContents.isText(mediaType: mediaType)
  }

  var description: String {
    let details = [mediaType, size.map(formatSize) ?? ""].filter { !$0.isEmpty }.joined(
      separator: ", ")
    return "File \(name) (\(details))" + (permalink.map { ": \($0)" } ?? "")
  }
}
