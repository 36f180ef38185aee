import Core
import HTTPClient

/// The message or file that a Slack URL refers to.
enum SlackResource: Hashable {
  /// `time` is the message's timestamp, such as `1714567890.123456`. `thread` is the timestamp of
  /// its parent, if the URL has one.
  case message(channel: String, time: String, thread: String?)
  case file(String)

  /// Parses `https://TEAM.slack.com/archives/C…/p1714567890123456`,
  /// `https://TEAM.slack.com/files/U…/F…/NAME` and download URLs.
  init?(_ address: WebAddress) {
    let host = address.origin.host
    guard host.hasSuffix(".slack.com"), [443, 80].contains(address.origin.port) else { return nil }
    let parts = address.path.split(separator: "/")
    switch parts.first {
    case "archives"? where parts.count == 3:
      guard Self.isID(parts[1]), parts[2].first == "p",
        let time = Self.time(digits: parts[2].dropFirst())
      else { return nil }
      let thread = address.query?.split(separator: "&").first { $0.hasPrefix("thread_ts=") }
      self = .message(
        channel: String(parts[1]), time: time,
        thread: thread.flatMap { Self.time(digits: $0.dropFirst(10).filter { $0 != "." }) })
    case "files"? where parts.count >= 3 && Self.isID(parts[2]): self = .file(String(parts[2]))
    case "files-pri"? where parts.count >= 2:
      guard let id = parts[1].split(separator: "-").last, Self.isID(id) else { return nil }
      self = .file(String(id))
    default: return nil
    }
  }

  private static func time(digits: some StringProtocol) -> String? {
    guard (16...20).contains(digits.utf8.count),
      digits.utf8.allSatisfy(\.isASCIIDigit)
    else { return nil }
    return "\(digits.dropLast(6)).\(digits.suffix(6))"
  }

  private static func isID(_ text: Substring) -> Bool {
    (2...32).contains(text.utf8.count)
      && text.utf8.allSatisfy { (0x30...0x39).contains($0) || (0x41...0x5a).contains($0) }
  }
}
