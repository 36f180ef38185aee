package import Agent
import Core
package import HTTPClient
import JSON

/// Reads Slack threads and files for the agent's `open_url` tool.
///
/// Only public channels are read, because a user of the agent may not belong to the private
/// channels that the bot is in.
package struct SlackConnector: Connector {
  /// Size limits in bytes, for one message and for the whole thread.
  private static let maximumMessageBytes = 32 << 10
  private static let maximumTextBytes = 256 << 10
  private static let pageSize = 200
  private static let maximumPages = 5
  /// The number of files per thread that are downloaded. The rest are only listed.
  private static let maximumFiles = 5

  private let api: SlackAPI
  private let names = SlackUserCache()

  /// `token` is a bot token with the scopes `channels:read`, `channels:history`, `users:read` and
  /// `files:read`. `api` is the base URL of the Web API, and `files` the origin of `url_private`.
  package init(
    client: any WebClient, token: String,
    api: WebAddress = WebAddress(
      origin: HTTPOrigin(usesTLS: true, host: "slack.com"), path: "/api"),
    files: HTTPOrigin = HTTPOrigin(usesTLS: true, host: "files.slack.com")
  ) {
    self.api = SlackAPI(
      ServiceAPI(name: "Slack", client: client, base: api), files: files, token: token)
  }

  package var account: String { "slack" }

  package func canOpen(_ address: WebAddress) -> Bool { SlackResource(address) != nil }

  package func open(
    _ link: WebLink, progress: @Sendable (String) -> Void
  ) async throws -> ToolResult {
    var result: ToolResult
    switch SlackResource(link.address) {
    case .message(let channel, let time, let thread)?:
      progress("reading a message on Slack")
      result = ToolResult(try await read(time, in: channel, thread: thread))
    case .file(let id)?:
      progress("reading a file on Slack")
      result = try await readFile(id)
    case nil: throw ToolError("This is not the URL of a Slack message or file.")
    }
    result.source = link.address.description
    return result
  }

  // MARK: Messages

  private func read(_ time: String, in channel: String, thread: String?) async throws -> String {
    let name = try await publicChannelName(channel)
    var (messages, isTruncated) = try await self.thread(thread ?? time, in: channel)
    // A link to a reply does not always name its thread.
    if thread == nil, let start = messages.first?.thread, start != time {
      (messages, isTruncated) = try await self.thread(start, in: channel)
    }
    if isTruncated, !messages.contains(where: { $0.time == time }) {
      // Requesting a reply's own timestamp returns only that reply.
      messages += try await self.thread(time, in: channel).messages.prefix(1)
    }
    guard !messages.isEmpty else {
      throw ToolError("There is no such message on Slack; maybe it was deleted.")
    }
    let users = Set(messages.flatMap(\.mentions))
    let names = try await names.names(of: users, from: api)
    var budget = TextBudget(Self.maximumTextBytes)
    var filesLeft = Self.maximumFiles
    var parts = ["# \(messages.count > 1 ? "Thread" : "Message") in #\(name)"]
    for message in messages {
      let note = message.time == time && messages.count > 1 ? " (the linked message)" : ""
      guard let text = budget.take(message.readable(names), atMost: Self.maximumMessageBytes) else {
        isTruncated = true
        break
      }
      parts.append("### \(message.author(names))\(note)\n\n\(text)")
      for file in message.files {
        parts.append(try await self.text(of: file, &budget, &filesLeft))
      }
    }
    if isTruncated { parts.append("[cut: the thread is longer]") }
    return parts.joined(separator: "\n\n")
  }

  /// Returns the channel's name. Fails closed: throws unless Slack reports the channel as public.
  private func publicChannelName(_ channel: String) async throws -> String {
    let payload = try await api.call("conversations.info", [("channel", channel)])
    guard let metadata = payload["channel"], metadata["is_private"]?.bool == false,
      !["is_im", "is_mpim", "is_group"].contains(where: { metadata[$0]?.bool == true })
    else {
      throw ToolError(
        "This is in a private channel or a direct message on Slack, which the bot does not read.")
    }
    return (metadata["name"]?.string ?? channel).oneLine()
  }

  /// Returns the messages, oldest first, and whether later ones were omitted.
  private func thread(
    _ time: String, in channel: String
  ) async throws -> (messages: [SlackMessage], isTruncated: Bool) {
    var messages: [String: SlackMessage] = [:]
    var cursor = ""
    for _ in 0..<Self.maximumPages {
      var arguments = [("channel", channel), ("ts", time), ("limit", String(Self.pageSize))]
      if !cursor.isEmpty { arguments.append(("cursor", cursor)) }
      let payload = try await api.call("conversations.replies", arguments)
      guard let page = payload["messages"]?.array else { throw api.service.unexpectedResponse }
      for message in page.prefix(Self.pageSize).lazy.compactMap(SlackMessage.init) {
        messages[message.time] = message
      }
      cursor = payload["response_metadata"]?["next_cursor"]?.string ?? ""
      if cursor.isEmpty { break }
    }
    return (messages.values.sorted { $0.time < $1.time }, !cursor.isEmpty)
  }

  // MARK: Files

  private func text(
    of file: SlackFile, _ budget: inout TextBudget, _ filesLeft: inout Int
  ) async throws -> String {
    guard file.isText, filesLeft > 0, budget.bytes > 0 else { return file.description }
    filesLeft -= 1
    guard let response = try await api.download(file, limit: 64 << 10),
      case .text(let text) = FileContents(response.body, isTruncated: response.isTruncated),
      let shown = budget.take(text)
    else { return "\(file.description)\n[it could not be read]" }
    return "\(file.description)\n\n\(shown.fenced())" + (response.isTruncated ? "\n[cut]" : "")
  }

  private func readFile(_ id: String) async throws -> ToolResult {
    let payload = try await api.call("files.info", [("file", id)])
    guard let value = payload["file"], value["is_public"]?.bool == true else {
      throw ToolError("This file is not in a public Slack channel, so the bot does not read it.")
    }
    let file = SlackFile(value)
    guard let response = try await api.download(file, limit: FileContents.maximumBytes) else {
      throw ToolError("Slack does not let the bot read this file: it needs the scope files:read.")
    }
    return try DownloadedFile(file.name, response).result()
  }
}
