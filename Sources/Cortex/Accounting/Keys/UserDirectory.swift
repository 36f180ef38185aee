import Core
package import LLMProtocols
import Synchronization

/// Finds the ``Caller`` of a request, from the keys file and from the teams that tokens have named.
///
/// A user's team is remembered from their latest token, so that it also applies when they come with
/// an API key or through a front end.
package final class UserDirectory: Sendable {
  /// How long a replica goes on with the team that it has last seen.
  private static let cacheTime = Duration.seconds(5)
  private static let maximumCachedTeams = 10_000

  /// Someone who has sent no credential.
  package let anonymous: Caller
  /// Nil without a keys file.
  package let keys: KeyRing?
  /// Nil unless tokens name teams.
  private let records: OwnershipRecords?
  private let teams = Mutex<[String: (name: String?, expiry: Duration)]>([:])

  init(_ options: UserOptions, keys: KeyRing?, records: OwnershipRecords) {
    anonymous = Caller(anonymousWith: Set(options.defaultTools))
    self.keys = keys
    self.records = options.teamHeader == nil ? nil : records
  }

  var file: APIKeys { keys?.current ?? .empty }

  /// Returns the user of a request that has a key, an identity from the service mesh, or both.
  ///
  /// - Parameters:
  ///   - secret: The API key as the client sent it.
  ///   - signedIn: The user whom the service mesh has identified, and the team in their token.
  ///   - named: Returns the user whom a front end has named in a header, or nil for the key's owner.
  /// - Returns: Nil if there is neither.
  /// - Throws: Status 401 for an invalid key, 403 if a team or the key refuses the user, or 503 if
  ///   the team cannot be read.
  package func caller(
    secret: String?, signedIn: (name: String, team: String?)?,
    named: (_ header: String) throws(APIError) -> String?
  ) async throws(APIError) -> Caller? {
    var key: APIKey?
    // Beside a token, SDKs send a placeholder or the token itself as their key.
    if let secret, let keys, signedIn == nil || keys.recognizes(secret) {
      key = try keys.key(with: secret)
    }
    var name = signedIn?.name ?? key?.owner
    if let key, let header = key.userHeader { name = try named(header) ?? key.owner }
    guard let name else { return nil }
    let token = records == nil ? nil : signedIn.map { $0.team ?? "" }
    if let signedIn, let token { await remember(token, of: signedIn.name) }
    let team = name == signedIn?.name ? token : try await claimedTeam(of: name)
    return try caller(name, key: key, claimedTeam: team)
  }

  /// Returns a caller with the limits that the keys file has now, for a response that goes on.
  ///
  /// - Throws: Status 401 if the key is revoked or expired, or 403 if the caller has lost their team
  ///   or the model.
  package func refreshed(_ caller: Caller, using model: String?) throws(APIError) -> Caller {
    guard let keys, !caller.isAnonymous else { return caller }
    let key = try caller.key.map { key throws(APIError) in try keys.key(withHash: key.keyHash) }
    let refreshed = try self.caller(caller.name, key: key, claimedTeam: caller.claimedTeam)
    guard model == nil || refreshed.mayUse(model) else {
      throw .forbidden("You are no longer allowed to use this model.")
    }
    return refreshed
  }

  /// Returns a user's `Caller.claimedTeam`, unless the keys file makes that irrelevant.
  func claimedTeam(of user: String) async throws(APIError) -> String? {
    guard let records, file.users[user]?.team == nil else { return nil }
    let cached = teams.withLock { $0[user] }
    if let cached, cached.expiry > SystemTime().now { return cached.name }
    var team = cached?.name
    if let found = try? await records.find(["team:\(user)"], for: user) {
      team = found[0].value
    } else if cached == nil {
      throw .unavailable("Your team cannot be read, because Redis is unavailable.")
    }
    cache(team, of: user)
    return team
  }

  /// Where tokens name teams, everyone needs one. Otherwise leaving a team would lift all limits.
  private func caller(_ name: String, key: APIKey?, claimedTeam: String?) throws(APIError) -> Caller
  {
    let caller = try Caller(
      name, key: key, claimedTeam: claimedTeam, in: file, defaultTools: anonymous.tools)
    guard records == nil || caller.team != nil else {
      throw .forbidden(
        "Your team is not known. Make one request with a token that names it, or ask the operator "
          + "to set it with `cortex-api keys user`.")
    }
    return caller
  }

  private func remember(_ team: String, of user: String) async {
    guard let records else { return }
    let cached = teams.withLock { $0[user] }
    if let cached, cached.name == team, cached.expiry > SystemTime().now { return }
    cache(team, of: user)
    await records.add(
      ["team:\(user)"], as: .init(owner: user, kind: "team", value: team, replaces: true))
  }

  private func cache(_ team: String?, of user: String) {
    teams.withLock { teams in
      if teams.count >= Self.maximumCachedTeams { teams = [:] }
      teams[user] = (team, SystemTime().now + Self.cacheTime)
    }
  }
}
