import LLMProtocols

/// A client's API key with its owner and limits, as listed in the `--api-keys-file`. It is a class,
/// because every layer of a request reads it from its caller.
final class APIKey: Sendable {
  /// The key's position in the file's list, starting at 1, for error messages.
  let entryNumber: Int
  /// The hash of the secret that the client sends. The secret itself is never stored.
  let keyHash: SHA256Hash
  /// The user's name in metrics and logs.
  let owner: String
  /// Tells the keys of one owner apart in logs and reports: its name, or else its `id`.
  let label: String
  let team: String?
  /// Set if the key has a team. Requests must fit in it too.
  let teamBudget: MoneyBudget?
  let requestsPerMinute: Int?
  /// The LLM tokens that this key may use per rate limit interval. If `nil`, the key shares the
  /// default limit with its owner's other such keys.
  let tokenLimit: Int?
  /// This key's own budget in money. If `nil`, the key shares its owner's default budget.
  let budget: MoneyBudget?
  /// The allowed models; `nil` allows all.
  let models: [ModelPattern]?
  /// The Unix time from which the key is invalid, if it expires.
  let expiry: Int64?
  /// What an agent may use for this key, including the grants of its team.
  let tools: Set<ToolGrant>
  /// The request header in which the key names the person that it speaks for, if it may.
  let userHeader: String?
  /// What each such person may spend per `period`. If `nil`, they have the default budget.
  let userBudget: (limit: Money, period: Period.Length?)?
  /// The ID under which the rate limiter counts this key's tokens. It survives edits of the file.
  let budgetKey: String

  init(
    entryNumber: Int, keyHash: SHA256Hash, owner: String, label: String, team: String?,
    teamBudget: MoneyBudget?, requestsPerMinute: Int?, tokenLimit: Int?, budget: MoneyBudget?,
    models: [ModelPattern]?, expiry: Int64?, tools: Set<ToolGrant>, userHeader: String?,
    userBudget: (limit: Money, period: Period.Length?)?
  ) {
    self.entryNumber = entryNumber
    self.keyHash = keyHash
    self.owner = owner
    self.label = label
    self.team = team
    self.teamBudget = teamBudget
    self.requestsPerMinute = requestsPerMinute
    self.tokenLimit = tokenLimit
    self.budget = budget
    self.models = models
    self.expiry = expiry
    self.tools = tools
    self.userHeader = userHeader
    self.userBudget = userBudget
    budgetKey = tokenLimit == nil ? "owner:\(owner)" : "key:\(keyHash.text)"
  }

  /// The start of the hash.
  var id: String { keyHash.abbreviation }

  /// Whether the key is invalid at `now`, a Unix time in seconds.
  func isExpired(at now: Int64) -> Bool { expiry.map { now >= $0 } ?? false }
}
