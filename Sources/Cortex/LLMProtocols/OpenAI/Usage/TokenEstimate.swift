package import JSON

/// How many tokens a text probably has, for providers that do not count.
///
/// About four bytes make a token in English, and about three (one character) in Chinese: good enough
/// for a limit, and never used when a count is there.
package enum TokenEstimate {
  /// What an image or a document costs: the middle of what providers charge.
  private static let attachmentTokens = 1000
  /// Role and separators of a message.
  private static let messageTokens = 4

  package static func tokens(utf8Bytes: Int) -> Int { (utf8Bytes + 3) / 4 }

  /// The tokens of a value of which nothing is known: pictures in it (`data:` addresses) are no text.
  package static func tokens(in value: JSONNode) -> Int {
    if value.isString {
      let contents = value.rawContents
      let isData = contents.count > 4 * attachmentTokens && contents.starts(with: "data:".utf8)
      return isData ? attachmentTokens : tokens(utf8Bytes: contents.count)
    }
    // Most values are numbers and short texts: only where a long text can be is looked inside.
    guard value.rawBytes.count > 4 * attachmentTokens, value.isArray || value.isObject else {
      return tokens(utf8Bytes: value.rawBytes.count)
    }
    return value.elements.reduce(0) { $0 + tokens(in: $1) }
      + value.members.reduce(0) { $0 + tokens(in: $1.value) }
  }

  /// The tokens of a prompt: the messages and tools of a chat completions request.
  package static func prompt(messages: JSONNode?, tools: JSONNode? = nil) -> Int {
    let tokens = TokenEstimate.tokens(utf8Bytes: tools?.rawBytes.count ?? 0)
    return (messages?.elements ?? []).reduce(tokens) { $0 + message($1) }
  }

  /// The tokens of one message.
  package static func message(_ message: JSONNode) -> Int {
    var tokens = messageTokens
    tokens += self.tokens(utf8Bytes: message.member("tool_calls")?.rawBytes.count ?? 0)
    guard let content = message.member("content") else { return tokens }
    tokens += self.tokens(utf8Bytes: content.rawContents.count)
    return content.elements.reduce(tokens) { $0 + part($1) }
  }

  /// A piece of a message, in the form of any of the endpoints.
  private static func part(_ part: JSONNode) -> Int {
    // The result of a tool has content of its own, a string or a list of parts.
    guard let inner = part.member("content") else { return leaf(part) }
    return inner.elements.reduce(tokens(utf8Bytes: inner.rawContents.count)) { $0 + leaf($1) }
  }

  private static func leaf(_ part: JSONNode) -> Int {
    if let text = part.member("text") { return tokens(utf8Bytes: text.rawContents.count) }
    let type = part.member("type")?.string ?? ""
    let isAttachment = ["image", "file", "document", "audio"].contains { type.contains($0) }
    return isAttachment ? attachmentTokens : tokens(utf8Bytes: part.rawBytes.count)
  }
}
