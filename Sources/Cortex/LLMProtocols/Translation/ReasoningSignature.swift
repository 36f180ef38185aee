/// An opaque value that a provider attaches to reasoning and wants back in the next request.
///
/// The gateway keeps no conversation state, so the client carries the value in the field that its
/// own API has for this purpose. A prefix marks a value from another API.
struct ReasoningSignature: Sendable, Equatable {
  enum Kind: String, Sendable {
    /// `signature` of Anthropic's `thinking` block.
    case thinking
    /// `data` of Anthropic's `redacted_thinking` block.
    case redacted
    /// `encrypted_content` of a Responses reasoning item.
    case encrypted
    /// Extension fields of a Chat Completions message, as base64url of a JSON object.
    case fields
    /// The reasoning text as base64url, for a client that asked not to see it.
    case text
  }

  /// Starts every value that the gateway has wrapped. Providers' values never contain a colon.
  static let prefix = "cortex:"

  let kind: Kind
  let value: String

  init(_ kind: Kind, _ value: String) {
    self.kind = kind
    self.value = value
  }

  /// Parses a value from a client's field that natively holds the kind `native`. Returns nil for an
  /// empty value.
  init?(carried text: String, native: Kind) {
    guard text.hasPrefix(Self.prefix) else {
      guard !text.isEmpty else { return nil }
      self.init(native, text)
      return
    }
    let pieces = text.split(separator: ":", maxSplits: 2, omittingEmptySubsequences: false)
    guard pieces.count == 3, let kind = Kind(rawValue: String(pieces[1])) else { return nil }
    self.init(kind, String(pieces[2]))
  }

  /// The value for the client. It has the prefix, because client and provider use different APIs.
  var carried: String { "\(Self.prefix)\(kind.rawValue):\(value)" }
}
