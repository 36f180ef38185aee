/// A client's API key, as listed in the `--api-keys-file` or made from a ``PersonalKey``.
struct APIKey: Sendable {
  /// The key's position in the file's list, starting at 1. It is 0 for a personal key.
  let entryNumber: Int
  /// The hash of the secret that the client sends. The secret itself is never stored.
  let keyHash: SHA256Hash
  /// The user whose key it is.
  let owner: String
  /// Tells the keys of one owner apart in logs and reports: its name, or else its `id`.
  let label: String
  /// They apply in addition to the user's.
  let limits: Limits
  let requestsPerMinute: Int?
  /// The LLM tokens that this key may use per rate limit interval. If `nil`, the user has the
  /// default limit.
  let tokenLimit: Int?
  /// The Unix time from which the key is invalid, if it expires.
  let expiry: Int64?
  /// For the key of a front end: the request header in which it names the user.
  let userHeader: String?
  /// Nil for a key of the file.
  var personal: PersonalKey?

  /// The start of the hash.
  var id: String { keyHash.abbreviation }

  /// The ID under which the key's own budgets are counted.
  var budgetID: String { "key:\(keyHash.text)" }

  /// Whether the key is invalid at `now`, a Unix time in seconds.
  func isExpired(at now: Int64) -> Bool { expiry.map { now >= $0 } ?? false }
}
