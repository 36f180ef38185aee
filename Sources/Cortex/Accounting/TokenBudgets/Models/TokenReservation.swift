import Core
import LLMProtocols

/// The LLM tokens reserved for one request in its user's budget (a *hold*), and how many are
/// charged. *Settling* charges the real usage in the store (Redis or memory), and returns an
/// updated copy.
struct TokenReservation: Sendable, Hashable {
  private(set) var id = RandomID()
  let user: SHA256Hash
  /// The owner of the budget. It is the hash tag of the budget's keys in Redis.
  let account: SHA256Hash
  let limit: TokenLimit
  /// The estimated usage; at least 1.
  let tokens: Int
  /// How many of them must be free for the request to be admitted. The hold then has all of them,
  /// so at most one request in flight can exceed the budget.
  let requiredTokens: Int
  /// The tokens charged so far.
  var charged = 0
  /// When the hold expires, in milliseconds on the store's clock; 0 if there is none or it is
  /// unknown.
  var expiresAt: Int64 = 0
  /// Identifies the Redis hash that contains the hold. A different value means that Redis lost it.
  var generation: Int64 = 0
  /// Until when, as an instant of `SystemTime`, a hold exists or may still be created by an admission that got
  /// no reply; `nil` if there is no hold.
  var mayBeHeldUntil: Duration?
  /// For a budget in money: what the store adds to the `SpendLedger` together with the charge,
  /// even if that is zero.
  var ledgerEntry: LedgerEntry?
  /// Whether a settlement got no reply, so that the store has applied it or may still do so.
  var mayBeSettled = false

  /// Whether the store has confirmed the hold. If so, settling is idempotent.
  var isHeld: Bool { expiresAt > 0 }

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

  /// Returns a copy that is held for `duration` from now, or no longer held if that is `nil`.
  func held(for duration: Duration?) -> TokenReservation {
    var next = self
    next.mayBeHeldUntil = duration.map { SystemTime().now + .milliseconds($0.clampedMilliseconds) }
    return next
  }

  /// How long the store must remember the settlement, because an admission that got no reply may
  /// still arrive and the settlement may be repeated. It is 0 if the hold itself is enough.
  var tombstoneMilliseconds: Int64 {
    guard !isHeld, let mayBeHeldUntil else { return 0 }
    return max(.seconds(60), mayBeHeldUntil - SystemTime().now).clampedMilliseconds
  }
}
