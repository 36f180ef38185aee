package import JSON

/// Estimates token counts when the provider reports no usage.
///
/// A token is about four bytes of English, or three bytes (one character) of Chinese. That is
/// accurate enough for rate limiting.
package enum TokenEstimate {
  /// The cost of an image or document, typical across providers.
  private static let attachmentTokens = 1000
  /// The overhead of a message's role and separators.
  private static let messageTokens = 4
  /// The words in the type of a content part that mark an attachment.
  private static let attachmentTypes = ["image", "file", "document", "audio"]

  package static func tokens(utf8Bytes: Int) -> Int { (utf8Bytes + 3) / 4 }

  /// Estimates any JSON value. Long `data:` URLs count as attachments, not as text.
  package static func tokens(in value: JSONNode) -> Int {
    if value.isString {
      let contents = value.rawContents
      let isData = contents.count > 4 * attachmentTokens && contents.starts(with: "data:".utf8)
      return isData ? attachmentTokens : tokens(utf8Bytes: value.textLength)
    }
    // Descend only into values that are large enough to hold an attachment.
    guard value.byteCount > 4 * attachmentTokens, value.isArray || value.isObject else {
      return tokens(utf8Bytes: value.plainLength)
    }
    if value.member("type")?.isString("base64") == true { return attachmentTokens }
    return value.sumOfElements(tokens(in:))
      + value.members.reduce(0) { $0 + tokens(utf8Bytes: $1.key.utf8.count) + tokens(in: $1.value) }
  }

  /// Estimates the messages and tools of a chat completions request.
  package static func prompt(messages: JSONNode?, tools: JSONNode? = nil) -> Int {
    let tokens = TokenEstimate.tokens(utf8Bytes: tools?.plainLength ?? 0)
    return tokens + (messages?.sumOfElements(message) ?? 0)
  }

  package static func message(_ message: JSONNode) -> Int {
    var tokens = messageTokens
    tokens += self.tokens(utf8Bytes: message.member("tool_calls")?.plainLength ?? 0)
    // In the Responses API, tool calls and their results are items without content.
    guard
      let content = message.member("content") ?? message.member("output")
        ?? message.member("arguments")
    else { return tokens }
    tokens += self.tokens(utf8Bytes: content.textLength)
    return tokens + content.sumOfElements(partTokens)
  }

  /// Estimates a content part in the format of any endpoint.
  private static func partTokens(_ part: JSONNode) -> Int {
    // A tool result has nested content: a string or an array of parts.
    guard let inner = part.member("content") else { return unnestedPartTokens(part) }
    return tokens(utf8Bytes: inner.textLength) + inner.sumOfElements(unnestedPartTokens)
  }

  private static func unnestedPartTokens(_ part: JSONNode) -> Int {
    if let text = part.member("text") { return tokens(utf8Bytes: text.textLength) }
    let type = part.member("type")?.string ?? ""
    let isAttachment = attachmentTypes.contains { type.containsBytes(of: $0) }
    return isAttachment ? attachmentTokens : tokens(utf8Bytes: part.plainLength)
  }
}
