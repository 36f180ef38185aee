import LLMProtocols

/// A client's API key with its owner and limits, as listed in the `--api-keys-file`.
package struct APIKey: Sendable, Hashable {
  /// The key's position in the file's list, starting at 1, for error messages.
  let entryNumber: Int
  /// The hash of the secret that the client sends. The secret itself is never stored.
  let keyHash: SHA256Hash
  /// The user's name in metrics and logs.
  let owner: String
  /// The LLM tokens that this key may use per rate limit interval. If `nil`, the key shares the
  /// default limit with its owner's other such keys.
  let tokenLimit: Int?
  /// This key's own budget in money. If `nil`, the key shares its owner's default budget.
  let moneyBudget: MoneyBudget?
  /// The allowed models; `nil` allows all.
  let models: [ModelPattern]?
  /// The Unix time from which the key is invalid, if it expires.
  let expiry: Int64?

  /// Whether the key is invalid at `now`, a Unix time in seconds.
  package func isExpired(at now: Int64) -> Bool { expiry.map { now >= $0 } ?? false }

  /// The ID under which the rate limiter counts this key's tokens. It survives edits of the file.
  var budgetKey: String { tokenLimit == nil ? "owner:\(owner)" : "key:\(keyHash.text)" }
}

/// The money that one API key may spend per calendar period.
struct MoneyBudget: Sendable, Hashable {
  let limit: Money
  /// `nil` means the server's default.
  let period: Period.Length?
  /// The ID under which the key's spend is counted.
  let key: String
}
