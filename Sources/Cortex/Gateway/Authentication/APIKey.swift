/// One entry of the API keys file.
struct APIKey: Sendable, Hashable {
  /// The position in the file, starting at 1.
  let entry: Int
  let digest: SHA256Hash
  /// The user's name in metrics and logs.
  let owner: String
  /// Tokens per interval for this key alone. Keys without a limit share their owner's budget.
  let tokenLimit: Int?
  /// The allowed models; `nil` allows all.
  let models: [ModelPattern]?
  /// The Unix time from which the key is invalid, if it expires.
  let expiry: Int64?

  func isExpired(at now: Int64) -> Bool { expiry.map { now >= $0 } ?? false }

  /// Identifies the token budget. It does not change when the file is rewritten.
  var budgetKey: String { tokenLimit == nil ? "owner:\(owner)" : "key:\(digest.text)" }
}

/// A model name, or a prefix of model names followed by `*`.
struct ModelPattern: Sendable, Hashable {
  let text: String

  /// Fails if `text` is empty or has a `*` before its end.
  init?(_ text: String) {
    guard !text.isEmpty, !text.utf8.dropLast().contains(UInt8(ascii: "*")) else { return nil }
    self.text = text
  }

  /// Compares bytes, as providers do, without Unicode normalization.
  func matches(_ model: String) -> Bool {
    text.utf8.last == UInt8(ascii: "*")
      ? model.utf8.starts(with: text.utf8.dropLast()) : model.utf8.elementsEqual(text.utf8)
  }
}
