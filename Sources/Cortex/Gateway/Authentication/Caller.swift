/// The authenticated user of a request, and that user's permissions.
struct Caller: Sendable {
  /// The user's name in metrics and logs.
  let name: String
  /// The ID under which the user's LLM tokens are counted and streamed responses are buffered. Its
  /// prefix keeps a service mesh user apart from an API key owner of the same name.
  let budgetKey: String
  /// The allowed models; `nil` allows all.
  var models: [ModelPattern]?
  /// LLM tokens per rate limit interval; `nil` means the server's default.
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
