package import LLMProtocols

/// Finds the ``Caller`` of a request, from the keys file and from the teams that tokens have named.
package final class UserDirectory: Sendable {
  private static let unknownKey = APIError.unauthenticated("The API key is unknown.")

  /// Someone who has sent no credential.
  package let anonymous: Caller
  /// Nil without a keys file.
  package let keys: KeyRing?
  /// Nil without an issuer.
  package let tokens: TokenIssuers?
  /// Nil unless tokens name teams.
  let remembered: RememberedTeams?
  private let proxyNamesTeams: Bool
  /// Nil without an issuer.
  private let personal: PersonalKeyCache?
  /// Nil without Redis.
  private let migration: RedisMigration?

  init(
    _ options: UserOptions, keys: KeyRing?, tokens: TokenIssuers?, records: OwnershipRecords,
    personal: PersonalKeyCache? = nil, migration: RedisMigration? = nil
  ) {
    anonymous = Caller(anonymousWith: Set(options.defaultTools))
    self.keys = keys
    self.tokens = tokens
    self.personal = personal
    self.migration = migration
    proxyNamesTeams = options.teamHeader != nil
    let hasTeams = proxyNamesTeams || tokens?.namesTeams == true
    remembered = hasTeams ? RememberedTeams(records: records) : nil
  }

  /// Whether tokens or a proxy name teams.
  var remembersTeams: Bool { remembered != nil }

  var file: APIKeys { keys?.current ?? .empty }

  /// Returns the user of a request that has a key, a token or a proxy's word, or several of them.
  ///
  /// - Parameters:
  ///   - credentials: The API keys and tokens as the client sent them. The first key counts, and every token.
  ///   - proxied: The user whom a trusted proxy has identified. A token takes precedence.
  ///   - named: Returns the user whom a front end has named in a header, or nil if it asks for itself.
  /// - Returns: Nil if nothing identifies a user.
  /// - Throws: Status 401 for an invalid key or token, 403 if the user is blocked, not admitted or without a team
  ///   or if the key refuses them, or 503 if the team, personal keys or the issuer's keys cannot be read.
  package func caller(
    credentials: [String], proxied: SignedInUser?,
    named: (_ header: String) throws(APIError) -> String?
  ) async throws(APIError) -> Caller? {
    var secret: String?
    var holder: SignedInUser?
    for credential in credentials {
      guard let tokens, SignedToken.resembles(credential) else {
        secret = secret ?? credential
        continue
      }
      let user = try await tokens.verify(credential)
      if let holder, (holder.name, holder.teams ?? []) != (user.name, user.teams ?? []) {
        throw .unauthenticated("The request has tokens of different users or teams.")
      }
      holder = user
    }
    if holder == nil, let proxied { try refuseIssuersName(proxied.name) }
    let signedIn = holder ?? proxied
    if let signedIn { try requireNormalForm(signedIn.name) }
    // Before any refusal, so that a person who has left a team cannot keep it through a key.
    if let signedIn { await remember(signedIn, isKnown: holder == nil || isKnown(signedIn)) }
    var key: APIKey?
    // Beside a token, SDKs send a placeholder or the token itself as their key.
    if let secret, let keys, signedIn == nil || keys.recognizes(secret) {
      guard let hash = APIKeys.hash(of: secret) else { throw Self.unknownKey }
      key = personal?.key(withHash: hash)?.entry
      if key == nil { key = try keys.find(hash) }
      if key == nil { key = try await newPersonalKey(secret, hash) }
    }
    guard var person = signedIn?.name ?? key?.owner else { return nil }
    try refuseBlocked(person, key)
    if let header = key?.userHeader {
      guard let name = try named(header) else {
        return try caller(nil, key: key, claimedTeams: nil)
      }
      person = UserName.normalized(name)
      try refuseBlocked(person, nil)
      try refuseIssuersName(person)
      try requireNormalForm(person)
      if name != person { await migration?.adoptRecords(of: name) }
    } else if let key, key.owner != person {
      throw .forbidden("This API key belongs to someone else than \(person), who has signed in.")
    }
    let sentTeams = person == signedIn?.name ? signedIn?.teams : nil
    var teams = sentTeams
    if teams == nil { teams = try await claimedTeams(of: person) }
    return try caller(
      person, key: key, claimedTeams: teams, followsLatestToken: sentTeams == nil,
      token: key == nil ? holder : nil)
  }

  /// Returns a caller with the limits and the team that it has now, for a response that goes on. It outlasts its
  /// token, which may have only seconds left.
  ///
  /// - Throws: Status 401 if the key is revoked or expired, or 403 if the caller is blocked, is no longer
  ///   admitted, or has lost their team or the model. Status 503 if a personal key cannot be checked.
  package func refreshed(_ caller: Caller, using model: String?) throws(APIError) -> Caller {
    guard let keys, !caller.isAnonymous else { return caller }
    let key = try caller.key.map { key throws(APIError) in
      try key.personal == nil ? keys.key(withHash: key.keyHash) : personalKey(key.keyHash)
    }
    try refuseBlocked(caller.name, key)
    let refreshed = try self.caller(
      caller.name, key: key, claimedTeams: latestTeams(of: caller) ?? caller.claimedTeams,
      followsLatestToken: caller.followsLatestToken, token: caller.token)
    guard model == nil || refreshed.mayUse(model) else {
      throw .forbidden("You are no longer allowed to use this model.")
    }
    return refreshed
  }

  /// Returns the callers whose models are listed: the caller itself, or else each kind of user that a front end
  /// may name. Open WebUI keeps one list for all its users, and refuses a model that the latest list lacks.
  package func audience(of caller: Caller) -> [Caller] {
    guard let key = caller.key, key.userHeader != nil else { return [caller] }
    let file = file
    // No user has the empty name, which so stands for a member without a record.
    let members = (file.teams.isEmpty ? [nil] : file.teams.keys.map { [$0] }).map { ("", $0) }
    // A pattern matches its own text, which so stands for its users.
    let records = file.users.merging(file.patterns.map { ($0.pattern.text, $0.record) }) { $1 }
    let others = records.filter { keys?.blocks($0.key) != true }.filter {
      $0.value.limits.models != nil || $0.value.limits.tools != nil
    }
    .flatMap { name, user in user.team == nil ? members.map { (name, $0.1) } : [(name, nil)] }
    return (members + others).compactMap { try? self.caller($0, key: key, claimedTeams: $1) }
  }

  /// Returns a user's `Caller.claimedTeams`. They are not read if the user's record has a team.
  ///
  /// - Throws: Status 503 if they cannot be read.
  func claimedTeams(of user: String) async throws(APIError) -> [String]? {
    guard let remembered else { return nil }
    guard file.record(of: user)?.team == nil else { return [] }
    return nameable(try await remembered.teams(of: user), for: user)
  }

  /// Returns the remembered teams of a caller who has sent none, without waiting for the store.
  private func latestTeams(of caller: Caller) -> [String]? {
    guard caller.followsLatestToken, let remembered, file.record(of: caller.name)?.team == nil
    else { return nil }
    return remembered.cachedTeams(of: caller.name).map { nameable($0, for: caller.name) }
  }

  /// Returns those of a user's remembered groups that their issuer or the proxy may still name.
  private func nameable(_ groups: [String], for user: String) -> [String] {
    let prefix = file.userPrefix(of: user) ?? ""
    if prefix.isEmpty, proxyNamesTeams { return groups }
    let rules = tokens?.verifiers.first { $0.rules.userPrefix == prefix }?.rules
    guard let rules, rules.teamClaim != nil else { return [] }
    return groups.filter { rules.teams?.contains($0) ?? true }
  }

  /// Looks for a key that another replica may just have made.
  private func newPersonalKey(_ secret: String, _ hash: SHA256Hash) async throws(APIError) -> APIKey
  {
    guard let personal, secret.hasPrefix(APIKeys.prefix), file.allowsPersonalKeys else {
      throw Self.unknownKey
    }
    try await personal.refresh()
    guard let key = personal.key(withHash: hash) else { throw Self.unknownKey }
    return key.entry
  }

  private func personalKey(_ hash: SHA256Hash) throws(APIError) -> APIKey {
    if let key = personal?.key(withHash: hash) { return key.entry }
    guard personal?.isCurrent == true else { throw PersonalKeyCache.unavailable }
    throw .unauthenticated("The API key has been revoked.")
  }

  private func isKnown(_ user: SignedInUser) -> Bool {
    let file = file
    return file.admits(user) || file.owners.contains(user.name)
  }

  /// Stores nothing about an outsider, of whom an issuer can have any number.
  private func remember(_ user: SignedInUser, isKnown: Bool) async {
    if isKnown, user.spelling != user.name { await migration?.adoptRecords(of: user.spelling) }
    await remembered?.remember(user, onlyIfRemembered: !isKnown)
  }

  private func refuseBlocked(_ name: String, _ key: APIKey?) throws(APIError) {
    guard let keys else { return }
    if keys.blocks(name) { throw .forbidden("The operator has blocked \(name).") }
    if let key, key.owner != name, keys.blocks(key.owner) {
      throw .forbidden("The operator has blocked the owner of this API key.")
    }
  }

  private func requireNormalForm(_ name: String) throws(APIError) {
    if UserName.isComposed(name) { return }
    throw .forbidden(
      "The name \(name) is not in Unicode's normal form C, so it could be taken for another user's."
    )
  }

  /// People can often choose the name that a proxy or a front end reports.
  private func refuseIssuersName(_ name: String) throws(APIError) {
    guard let prefix = file.userPrefix(of: name) else { return }
    throw .forbidden(
      "A name that starts with \(prefix) needs a token of its issuer, or its own API key.")
  }

  private func caller(
    _ person: String?, key: APIKey?, claimedTeams: [String]?, followsLatestToken: Bool = false,
    token: SignedInUser? = nil
  ) throws(APIError) -> Caller {
    try Caller(
      person, key: key, claimedTeams: claimedTeams, followsLatestToken: followsLatestToken,
      token: token, in: file,
      defaultTools: anonymous.tools)
  }
}
