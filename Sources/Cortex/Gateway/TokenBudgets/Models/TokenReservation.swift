/// What is held for one request, and how much of it was settled so far.
///
/// A value: settling returns the next one.
package struct TokenReservation: Sendable, Hashable {
  let id: ReservationID
  let user: UserDigest
  package let limit: TokenLimit
  /// How many tokens the request was estimated to use; at least 1.
  package let tokens: Int
  /// What was counted as used so far.
  package internal(set) var charged = 0
  /// By the store's clock, in milliseconds; 0: nothing is held, or nobody knows.
  var end: Int64 = 0
  /// Names the holds among which the store has put it: where it has others, it lost these.
  var generation: Int64 = 0
  /// By this process's clock: until then it is held, or may be, as the admission was not answered
  /// and may arrive yet. Nil: nothing is held.
  var mayBeHeldUntil: ContinuousClock.Instant?

  /// Whether the store has said that something is held. If so, a settlement may be repeated.
  package var isHeld: Bool { end > 0 }

  init(_ user: String, limit: TokenLimit, estimate: Int?) {
    id = .random()
    self.user = UserDigest(user)
    self.limit = limit
    tokens = max(1, Tokens.ofRequest(estimate ?? 1))
  }

  /// The same, held for so long from now; nil: no longer.
  func held(for duration: Duration?) -> TokenReservation {
    var next = self
    next.mayBeHeldUntil = duration.map { .now + .milliseconds($0.holding) }
    return next
  }

  /// For how many milliseconds the store has to know that it was settled: as long as an admission
  /// without an answer may arrive, and a settlement be repeated. 0: it knows by the hold.
  var unansweredFor: Int64 {
    guard !isHeld, let mayBeHeldUntil else { return 0 }
    return max(.seconds(60), ContinuousClock.now.duration(to: mayBeHeldUntil)).holding
  }
}

/// The name of a hold: 128 random bits.
struct ReservationID: Sendable, Hashable {
  let high: UInt64
  let low: UInt64

  static func random() -> ReservationID {
    var generator = SystemRandomNumberGenerator()
    return ReservationID(high: generator.next(), low: generator.next())
  }

  var text: String { high.hexadecimal + low.hexadecimal }
}

extension UInt64 {
  /// Sixteen lower-case digits.
  var hexadecimal: String {
    let digits = String(self, radix: 16)
    return String(repeating: "0", count: 16 - digits.utf8.count) + digits
  }
}
