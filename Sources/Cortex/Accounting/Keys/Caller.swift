import LLMProtocols

/// The authenticated user of a request, and that user's permissions.
package struct Caller: Sendable {
  package static let anonymous = Caller(anonymousWith: [])

  /// The user's name in metrics and logs. That of a person whom a key speaks for is `OWNER/PERSON`.
  package let name: String
  /// The ID under which the user's spend is recorded: `owner:NAME` for all API keys of one owner,
  /// `person:NAME` for someone whom a key speaks for, `user:NAME` for a service mesh user, or
  /// `anonymous`.
  package let account: String
  /// The ID under which the user's LLM tokens are counted.
  package let budgetKey: String
  /// What an agent may use for this caller.
  package let tools: Set<ToolGrant>
  /// On whose behalf the request says that it is made. It only breaks down the spend.
  package var endUser: String? {
    // The client chooses its length, and a caller is kept for as long as its response streams.
    didSet {
      if let name = endUser, name.utf8.count > LedgerRow.maximumNameBytes { endUser = nil }
    }
  }
  let key: APIKey?

  /// Someone who has sent no credential.
  package init(anonymousWith tools: Set<ToolGrant>) {
    self.init(name: "anonymous", account: "anonymous", tools: tools)
  }

  /// A user whom the service mesh has authenticated.
  package init(meshUser name: String, tools: Set<ToolGrant>) {
    self.init(name: name, account: "user:\(name)", tools: tools)
  }

  /// The owner of an API key, with that key's limits.
  init(_ key: APIKey) {
    self.init(
      name: key.owner, account: "owner:\(key.owner)", budgetKey: key.budgetKey, tools: key.tools,
      key: key)
  }

  /// A person whom a key speaks for. The key's token limit, if it has one, is for all of them.
  private init(person name: String, key: APIKey) {
    self.init(
      name: name, account: "person:\(name)", budgetKey: key.tokenLimit == nil ? nil : key.budgetKey,
      tools: key.tools, key: key)
  }

  private init(
    name: String, account: String, budgetKey: String? = nil, tools: Set<ToolGrant>,
    key: APIKey? = nil
  ) {
    self.name = name
    self.account = account
    self.budgetKey = budgetKey ?? account
    self.tools = tools
    self.key = key
  }

  /// Returns the person whom this caller's key has named in its ``userHeader``.
  package func speaking(for person: String) -> Caller {
    key.map { Caller(person: "\($0.owner)/\(person)", key: $0) } ?? self
  }

  /// Returns the same caller with the limits of a newer version of its key.
  func updated(with key: APIKey) -> Caller {
    var caller = isPerson ? Caller(person: name, key: key) : Caller(key)
    caller.endUser = endUser
    return caller
  }

  var isPerson: Bool { account.utf8.starts(with: "person:".utf8) }
  /// The header that names a person, if the caller's key may speak for people.
  package var userHeader: String? { key?.userHeader }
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
