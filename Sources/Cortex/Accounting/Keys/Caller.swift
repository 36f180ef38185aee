package import LLMProtocols

/// The authenticated user of a request, and that user's permissions.
package struct Caller: Sendable {
  /// The user's name in metrics and logs.
  package let name: String
  /// The ID under which the user's LLM tokens are counted and streamed responses are buffered. Its
  /// prefix keeps a service mesh user apart from an API key owner of the same name.
  package let budgetKey: String
  /// The allowed models; `nil` allows all.
  package var models: [ModelPattern]?
  /// LLM tokens per rate limit interval; `nil` means the server's default.
  var tokenLimit: Int?
  /// The API key's own budget in money; `nil` means the server's default.
  var moneyBudget: MoneyBudget?

  package static let anonymous = Caller(name: "anonymous", budgetKey: "anonymous")

  package var isAnonymous: Bool { budgetKey == Self.anonymous.budgetKey }

  /// The ID under which the user's spend is recorded: `owner:NAME` for all API keys of one owner,
  /// `user:NAME` for a service mesh user, or `anonymous`.
  package var account: String { budgetKey.hasPrefix("key:") ? "owner:\(name)" : budgetKey }

  /// Returns the user's name in an ``account``.
  package static func name(ofAccount account: String) -> String {
    guard let colon = account.utf8.firstIndex(of: UInt8(ascii: ":")) else { return account }
    return String(decoding: account.utf8[colon...].dropFirst(), as: UTF8.self)
  }

  /// A caller who is limited to certain models must name one.
  package func mayUse(_ model: String?) -> Bool {
    guard let models else { return true }
    guard let model else { return false }
    return models.contains { $0.matches(model) }
  }
}

extension Caller {
  /// The owner of an API key, with that key's limits.
  package init(_ key: APIKey) {
    self.init(
      name: key.owner, budgetKey: key.budgetKey, models: key.models, tokenLimit: key.tokenLimit,
      moneyBudget: key.moneyBudget)
  }

  /// A user whom the service mesh has authenticated.
  package init(meshUser name: String) { self.init(name: name, budgetKey: "user:\(name)") }
}
