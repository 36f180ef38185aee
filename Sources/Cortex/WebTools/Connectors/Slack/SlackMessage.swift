import Core
import JSON

/// A Slack message (https://docs.slack.dev/reference/events/message).
struct SlackMessage {
  /// The timestamp, which is also the message's ID within its channel.
  let time: String
  /// The timestamp of the thread's first message, if any.
  let thread: String?
  let user: String?
  private let botName: String?
  /// The text in Slack's markup.
  let text: String
  let files: [SlackFile]
  private let reactions: String

  /// Returns nil if the value has no valid timestamp.
  init?(_ value: JSONValue) {
    guard let time = value["ts"]?.string, time.utf8.count <= 32 else { return nil }
    self.time = time
    thread = value["thread_ts"]?.string
    user = value["user"]?.string
    botName = value["username"]?.string ?? value["bot_profile"]?["name"]?.string
    var parts = [value["text"]?.string ?? ""]
    parts += value["attachments"]?.array?.prefix(20).map(Self.text(ofAttachment:)) ?? []
    if parts.allSatisfy(\.isEmpty) {
      parts = value["blocks"]?.array?.prefix(100).map(Self.text(ofBlock:)) ?? []
    }
    text = parts.filter { !$0.isEmpty }.joined(separator: "\n")
    files = value["files"]?.array?.prefix(20).map(SlackFile.init) ?? []
    reactions = (value["reactions"]?.array?.prefix(20) ?? []).compactMap { reaction in
      reaction["name"]?.string.map {
        ":\($0.oneLine(to: 50)): \(reaction["count"]?.integer ?? 1)"
      }
    }.joined(separator: ", ")
  }

  var mentions: [String] { SlackText.mentions(in: text) + (user.map { [$0] } ?? []) }

  func author(_ names: [String: String]) -> String {
    let name = botName ?? user.map { names[$0] ?? $0 } ?? "unknown"
    let seconds = time.split(separator: ".").first.flatMap { Int64($0) }
    return "\(name.oneLine(to: 100)), \(seconds.map { formatTime($0) } ?? "?")"
  }

  func readable(_ names: [String: String]) -> String {
    let body = SlackText.readable(text, names: names)
    return reactions.isEmpty ? body : "\(body)\nReactions: \(reactions)"
  }

  /// Formats a link preview, shared message or bot attachment as a quotation.
  private static func text(ofAttachment value: JSONValue) -> String {
    var lines = ["pretext", "author_name", "title", "text"].compactMap { value[$0]?.string }
    for field in value["fields"]?.array?.prefix(50) ?? [] {
      lines.append("\(field["title"]?.string ?? ""): \(field["value"]?.string ?? "")")
    }
    if lines.isEmpty, let text = value["fallback"]?.string { lines = [text] }
    return lines.joined(separator: "\n").split(separator: "\n").map { "> \($0)" }
      .joined(separator: "\n")
  }

  /// Returns all text in a block, in order (https://docs.slack.dev/reference/block-kit/blocks).
  private static func text(ofBlock value: JSONValue) -> String {
    if let text = value["text"] { return text.string ?? Self.text(ofBlock: text) }
    if let user = value["user_id"]?.string { return "<@\(user)>" }
    if let address = value["url"]?.string { return "<\(address)>" }
    let children = (value["fields"]?.array ?? []) + (value["elements"]?.array ?? [])
    let separator = value["type"]?.string == "rich_text_section" ? "" : "\n"
    return children.map(text(ofBlock:)).joined(separator: separator)
  }
}
