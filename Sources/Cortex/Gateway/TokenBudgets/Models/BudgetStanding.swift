/// How a user's budget stands at the moment.
package struct BudgetStanding: Sendable, Hashable {
  package let limit: TokenLimit
  /// Used in the window; more than the limit if requests used more than was held for them.
  package let used: Int
  /// Held for requests under way.
  package let held: Int
  /// Until there can be room for one token more: what is held may be given back at any time, so it
  /// is not waited for. Nil: never, as the limit is 0.
  package let untilRoom: Duration?
  /// Until the budget is whole again if nothing more is asked, and what is held is used now.
  package let untilReset: Duration

  package var remaining: Int { max(0, limit.tokens - used - held) }
}
