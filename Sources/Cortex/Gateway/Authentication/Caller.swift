/// The authenticated user of a request, and that user's permissions.
struct Caller: Sendable {
  /// The user's name in metrics and logs.
  let name: String
  /// Identifies the token budget and the owner of resumable streams. Its prefix keeps a mesh user
  /// apart from a key owner of the same name.
  let budgetKey: String
  /// The allowed models; `nil` allows all.
  var models: [ModelPattern]?
  /// Tokens per interval; `nil` means the server's default.
  var tokenLimit: Int?

  static let anonymous = Caller(name: "anonymous", budgetKey: "anonymous")

  var isAnonymous: Bool { budgetKey == Self.anonymous.budgetKey }

  /// A caller who is limited to certain models must name one.
  func mayUse(_ model: String?) -> Bool {
    guard let models else { return true }
    guard let model else { return false }
    return models.contains { $0.matches(model) }
  }
}
