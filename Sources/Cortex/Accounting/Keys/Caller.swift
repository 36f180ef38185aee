import LLMProtocols

/// The user of a request, with the limits of that user and of the request's API key together.
///
/// A user is the same whether an API key, a token, a proxy or a front end has identified them. It
/// is a class, because every layer of a request reads it.
package final class Caller: Sendable {
  package static let anonymous = Caller(anonymousWith: [])

  /// The user's name in metrics and logs.
  package let name: String
  /// The ID under which the user's spend is recorded: `user:NAME`, or `anonymous`.
  package let account: String
  /// The ID under which the user's LLM tokens are counted.
  package let budgetKey: String
  /// The team whose budget the request is charged to.
  package let team: String?
  /// What an agent may use for this caller.
  package let tools: Set<ToolGrant>
  /// The owner of the key, if that is a front end's.
  let frontEnd: String?
  let key: APIKey?
  /// The teams in the user's latest token. Nil unless tokens name teams.
  let claimedTeams: [String]?
  /// Whether the request has named no teams, so that a later token changes ``claimedTeams``.
  let followsLatestToken: Bool
  /// The user of the token, if nothing but a token has identified the caller.
  let token: SignedInUser?
  let teamBudget: MoneyBudget?
  /// The user's own limits, completed by those of the team.
  let limits: Limits

  /// Someone who has sent no credential.
  init(anonymousWith tools: Set<ToolGrant>) {
    name = "anonymous"
    account = name
    budgetKey = name
    self.tools = tools
    team = nil
    frontEnd = nil
    key = nil
    claimedTeams = nil
    followsLatestToken = false
    token = nil
    teamBudget = nil
    limits = Limits()
  }

  /// - Parameters:
  ///   - person: The user. Nil if a front end asks for itself, which needs no team.
  ///   - key: The request's API key, whose owner may be someone else.
  ///   - claimedTeams: See ``APIKeys/team(of:claimed:)``.
  ///   - followsLatestToken: Whether those teams are remembered, and not named by the request.
  ///   - token: The user of the token, if that is the request's only credential.
  ///   - file: The records of users and teams.
  ///   - defaultTools: The grants of a caller without a key, if neither the user nor the team has any.
  /// - Throws: Status 403 if the token does not admit the user, if the user has no team, or if the key
  ///   may not speak for this user; and what ``PersonalKey/checkUse(in:claimedTeams:file:)`` throws.
  init(
    _ person: String?, key: APIKey?, claimedTeams: [String]?, followsLatestToken: Bool = false,
    token: SignedInUser? = nil,
    in file: APIKeys, defaultTools: Set<ToolGrant>
  ) throws(APIError) {
    if let token, !file.admits(token) {
      throw .forbidden(
        "Your token is valid, but the operator has not admitted \(token.name). The operator can add you "
          + "or a pattern such as *@example.com with `cortex-api keys user`, or a team that your "
          + "token names with `cortex-api keys team`.")
    }
    let name = person ?? key?.owner ?? ""
    frontEnd = key.flatMap { $0.userHeader == nil ? nil : $0.owner }
    let keysTeam = frontEnd.flatMap { file.users[$0]?.team }
    let team = person == nil ? keysTeam : try file.team(of: name, claimed: claimedTeams)
    if let keysTeam, team != keysTeam {
      throw .forbidden(
        "This API key can name only users of its own team, and \(name) is not one of them. "
          + "The operator can set a user's team with `cortex-api keys user`.")
    }
    try key?.personal?.checkUse(in: team, claimedTeams: claimedTeams, file: file)
    self.name = name
    self.key = key
    self.claimedTeams = claimedTeams
    self.followsLatestToken = followsLatestToken
    self.token = token
    self.team = team
    account = Self.account(of: name)
    budgetKey = key.flatMap { $0.tokenLimit == nil ? nil : $0.budgetID } ?? account
    teamBudget = team.flatMap { file.teams[$0]?.budget }
    limits = file.limits(ofUser: name, in: team)
    let keysTools = key?.limits.tools
    tools =
      limits.tools.map { $0.intersection(keysTools ?? $0) } ?? keysTools
      ?? (key == nil ? defaultTools : [])
  }

  /// The name or ID of the API key, if the caller has one. That of a front end starts with its owner.
  package var keyLabel: String? {
    key.map { frontEnd == nil ? $0.label : "\($0.owner)/\($0.label)" }
  }
  package var isAnonymous: Bool { account == Self.anonymous.account }
  /// Whether the caller is limited to certain models.
  package var isRestricted: Bool { limits.models != nil || key?.limits.models != nil }

  static func account(of name: String) -> String { "user:\(name)" }

  /// Returns the user's name in an ``account``.
  static func name(ofAccount account: String) -> String {
    guard let colon = account.utf8.firstIndex(of: UInt8(ascii: ":")) else { return account }
    return String(decoding: account.utf8[colon...].dropFirst(), as: UTF8.self)
  }

  /// A caller who is limited to certain models must name one.
  package func mayUse(_ model: String?) -> Bool {
    limits.allows(model: model) && key?.limits.allows(model: model) != false
  }
}
