import LLMProtocols

/// The LLM tokens reserved for one request in its user's budget (a *hold*). *Settling* releases them
/// and charges the real usage in the store (Redis or memory).
struct TokenReservation: Sendable {
  private(set) var id = RandomID()
  let user: SHA256Hash
  /// The owner of the budget. It is the hash tag of the budget's keys in Redis.
  let account: SHA256Hash
  let limit: TokenLimit
  /// The estimated usage; at least 1.
  let tokens: Int
  /// How many of them must be free for the request to be admitted. The hold then has all of them.
  let requiredTokens: Int
  /// The most that the request can use. The hold grows to this, but leaves room for
  /// ``parallelRequests`` in what is left of the budget.
  var worstCase = 0
  var parallelRequests = 8
  /// What is left of other budgets that the user shares. No more than that counts as left here.
  var sharedRest = Tokens.maximum
  /// For a budget in money: what the store adds to the `SpendLedger` together with the charge,
  /// even if that is zero.
  var ledgerEntry: LedgerEntry?
  /// For a budget in money: its calendar period, within which its total never falls.
  var period: Period?
  /// A total that the budget is known to have reached. Redis first raises a lower one to it.
  var knownTotal = 0
  /// Whether the store has confirmed the hold.
  var isHeld = false
  /// Whether a command for it got no reply, so that the store has applied that or may still do so.
  var isUnanswered = false

  init(
    _ user: String, account: String? = nil, limit: TokenLimit, estimate: Int?, required: Int? = nil
  ) {
    self.user = SHA256Hash(of: user)
    self.account = account.map(SHA256Hash.init(of:)) ?? self.user
    self.limit = limit
    tokens = max(1, Tokens.clamped(estimate ?? 1))
    requiredTokens = max(1, required ?? tokens)
  }

  /// Returns a copy with a new ID, for another attempt to place the hold.
  func withNewID() -> TokenReservation {
    var next = self
    next.id = RandomID()
    return next
  }
}
