/// What is held for one request, and how much of it was settled so far.
///
/// A value: settling returns the next one.
struct TokenReservation: Sendable, Hashable {
  let id = RandomID()
  let user: SHA256Hash
  let limit: TokenLimit
  /// How many tokens the request was estimated to use; at least 1.
  let tokens: Int
  /// What was counted as used so far.
  var charged = 0
  /// By the store's clock, in milliseconds; 0: nothing is held, or nobody knows.
  var end: Int64 = 0
  /// Names the holds among which the store has put it: where it has others, it lost these.
  var generation: Int64 = 0
  /// By this process's clock: until then it is held, or may be, as the admission was not answered
  /// and may arrive yet. Nil: nothing is held.
  var mayBeHeldUntil: ContinuousClock.Instant?

  /// Whether the store has said that something is held. If so, a settlement may be repeated.
  var isHeld: Bool { end > 0 }

  init(_ user: String, limit: TokenLimit, estimate: Int?) {
    self.user = SHA256Hash(of: user)
    self.limit = limit
    tokens = max(1, Tokens.clamped(estimate ?? 1))
  }

  /// The same, held for so long from now; nil: no longer.
  func held(for duration: Duration?) -> TokenReservation {
    var next = self
    next.mayBeHeldUntil = duration.map { .now + .milliseconds($0.clampedMilliseconds) }
    return next
  }

  /// For how many milliseconds the store has to know that it was settled: as long as an admission
  /// without an answer may arrive, and a settlement be repeated. 0: it knows by the hold.
  var tombstoneMilliseconds: Int64 {
    guard !isHeld, let mayBeHeldUntil else { return 0 }
    return max(.seconds(60), ContinuousClock.now.duration(to: mayBeHeldUntil)).clampedMilliseconds
  }
}
