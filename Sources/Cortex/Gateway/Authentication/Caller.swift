/// Who asks.
struct Caller: Sendable {
  /// For metrics, and as whose a stream can be resumed.
  let name: String
  /// Whose tokens are spent; differs from what is called the same elsewhere.
  let budget: String
  /// Nil: all models.
  var models: [ModelPattern]?
  /// Tokens in an interval; nil: as everybody.
  var tokenLimit: Int?

  static let anonymous = Caller(name: "anonymous", budget: "anonymous")

  /// Whether it is one user, not everybody without a name.
  var isSomebody: Bool { budget != Self.anonymous.budget }

  /// - Parameter model: nil: the request does not say.
  func mayUse(_ model: String?) -> Bool {
    guard let models else { return true }
    guard let model else { return false }
    return models.contains { $0.matches(model) }
  }
}
