import LLMProtocols

/// The authenticated user of a request, and that user's permissions.
package struct Caller: Sendable {
  /// Keeps the key on the heap, because every layer of a request copies its caller.
  private indirect enum Credential {
    case key(APIKey)
  }

  package static let anonymous = Caller(name: "anonymous", account: "anonymous")

  /// The user's name in metrics and logs.
  package let name: String
  /// The ID under which the user's spend is recorded: `owner:NAME` for all API keys of one owner,
  /// `user:NAME` for a service mesh user, or `anonymous`.
  package let account: String
  /// The ID under which the user's LLM tokens are counted.
  package let budgetKey: String
  /// On whose behalf the request says that it is made. It only breaks down the spend.
  package var endUser: String? {
    // The client chooses its length, and a caller is kept for as long as its response streams.
    didSet {
      if let name = endUser, name.utf8.count > LedgerRow.maximumNameBytes { endUser = nil }
    }
  }
  private let credential: Credential?

  /// A user whom the service mesh has authenticated.
  package init(meshUser name: String) { self.init(name: name, account: "user:\(name)") }

  /// The owner of an API key, with that key's limits.
  init(_ key: APIKey) { self.init(name: key.owner, account: "owner:\(key.owner)", key: key) }

  private init(name: String, account: String, key: APIKey? = nil) {
    self.name = name
    self.account = account
    budgetKey = key?.budgetKey ?? account
    credential = key.map(Credential.key)
  }

  var key: APIKey? { if case .key(let key) = credential { key } else { nil } }
  /// The name or ID of the API key, if the caller has one.
  package var keyLabel: String? { key?.label }
  package var team: String? { key?.team }
  package var isAnonymous: Bool { account == Self.anonymous.account }
  /// Whether the caller is limited to certain models.
  package var isRestricted: Bool { key?.models != nil }

  /// Returns the user's name in an ``account``.
  static func name(ofAccount account: String) -> String {
    guard let colon = account.utf8.firstIndex(of: UInt8(ascii: ":")) else { return account }
    return String(decoding: account.utf8[colon...].dropFirst(), as: UTF8.self)
  }

  /// A caller who is limited to certain models must name one.
  package func mayUse(_ model: String?) -> Bool {
    guard let models = key?.models else { return true }
    guard let model else { return false }
    return models.contains { $0.matches(model) }
  }
}
