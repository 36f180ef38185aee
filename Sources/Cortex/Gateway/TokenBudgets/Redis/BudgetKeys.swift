/// The names under which one user's budget lives in Redis.
///
/// The user's digest stands in braces: in a cluster all keys of a user are on one node.
struct BudgetKeys: Sendable {
  /// In the order in which the scripts know them: what was used (hash: number of the part, tokens;
  /// and their sum, `used`, and the `first` and `last` number), the holds (hash: id,
  /// `tokens charged`; and `held`, all that they take from the budget, and the hash's `generation`),
  /// and when they end (sorted set: Unix time in ms).
  let all: [String]

  init(prefix: String, user: UserDigest, limit: TokenLimit) {
    // Parts of another length are not numbered alike.
    let start = "\(prefix)tokens:{\(user.text)}:\(limit.length)/\(TokenLimit.parts):"
    all = [start + "used", start + "holds", start + "ends"]
  }
}
