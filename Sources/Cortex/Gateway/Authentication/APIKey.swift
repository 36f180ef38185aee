/// What a key of the gateway stands for.
package struct APIKey: Sendable, Hashable {
  /// Its place in the file, from 1: for messages and logs.
  package let entry: Int
  /// Who uses it: in metrics and as whose budget it counts.
  package let owner: String
  /// Tokens in each interval, for this key alone; nil: the server's limit, shared by all keys of
  /// the owner that have none of their own.
  package let tokenLimit: Int?
  /// Nil: all.
  package let models: [ModelPattern]?
  /// The first moment at which it is not valid any more, in seconds since 1970; nil: it does not
  /// expire.
  package let expiry: Int64?
  private let digest: KeyDigest

  init(
    entry: Int, digest: KeyDigest, owner: String, tokenLimit: Int? = nil,
    models: [ModelPattern]? = nil, expiry: Int64? = nil
  ) {
    self.entry = entry
    self.digest = digest
    self.owner = owner
    self.tokenLimit = tokenLimit
    self.models = models
    self.expiry = expiry
  }

  /// - Parameter now: in seconds since 1970.
  package func isExpired(at now: Int64) -> Bool { expiry.map { now >= $0 } ?? false }

  /// Whose budget its tokens come from. It stays the same when the file is written anew, and no
  /// owner's name is like that of a key.
  package var budget: String {
    tokenLimit == nil ? "owner:\(owner)" : "key:\(digest.text)"
  }
}

/// A model's name, or the start of names before a `*`.
package struct ModelPattern: Sendable, Hashable {
  package let text: String

  /// - Returns: nil if there is a `*` elsewhere than at the end, or nothing.
  package init?(_ text: String) {
    guard !text.isEmpty, !text.utf8.dropLast().contains(UInt8(ascii: "*")) else { return nil }
    self.text = text
  }

  /// Byte by byte, as providers compare.
  package func matches(_ model: String) -> Bool {
    text.utf8.last == UInt8(ascii: "*")
      ? model.utf8.starts(with: text.utf8.dropLast()) : model.utf8.elementsEqual(text.utf8)
  }
}
