import Core
import JSON
import LLMProtocols

/// What the claims of a token must be, and which of them name the user and the teams (RFC 7519, section 4.1).
struct ClaimRules: Sendable {
  /// An issuer's clock may be this many seconds ahead, so that a token works as soon as it is issued.
  private static let clockSkew = 5.0

  let issuer: String
  let audience: String
  let userClaim: String
  let teamClaim: String?

  /// Returns the user, and the Unix time in seconds at which the token expires.
  ///
  /// - Parameter now: A Unix time in seconds.
  /// - Throws: Status 401, with the claim that is wrong. No message repeats a part of the token.
  func check(_ claims: JSONNode, now: Double) throws(APIError) -> (
    user: SignedInUser, expiry: Double
  ) {
    guard claims.member("iss")?.isString(issuer) == true else {
      throw .unauthenticated("The token's issuer (iss) is not \(issuer).")
    }
    guard Self.values(claims.member("aud")).contains(where: { $0.isString(audience) }) else {
      throw .unauthenticated("The token's audience (aud) is not \(audience).")
    }
    guard let expiry = Self.seconds(claims.member("exp")) else {
      throw .unauthenticated("The token has no expiry (exp).")
    }
    guard now < expiry else { throw .unauthenticated("The token has expired.") }
    if let start = claims.nonNullMember("nbf"),
      Self.seconds(start) ?? .infinity > now + Self.clockSkew
    {
      throw .unauthenticated("The token is not valid yet (nbf).")
    }
    guard let name = Self.claim(userClaim, in: claims)?.string.flatMap(APIKeysReader.name) else {
      throw .unauthenticated("The token's claim \(userClaim) must be \(APIKeysReader.allowedName).")
    }
    // Some issuers let people enter any address (OpenID Connect Core, section 5.1).
    if userClaim == "email", let flag = claims.nonNullMember("email_verified") {
      guard flag.bool == true || flag.isString("true") else {
        throw .unauthenticated("The token's email address is not verified.")
      }
    }
    // A wrong clock must not make a token the latest for good.
    let issuedAt = Self.seconds(claims.member("iat")).map {
      Int(min(max($0, 0), now + Self.clockSkew))
    }
    let teams = teamClaim.map { Self.teams(in: $0, of: claims) }
    return (SignedInUser(name: name, teams: teams, issuedAt: issuedAt), expiry)
  }

  private static func teams(in name: String, of claims: JSONNode) -> [String] {
    // The claim is elsewhere (OpenID Connect Core, section 5.6.2), as Entra ID's is above 200 groups.
    if claims.member("_claim_names")?.member(name) != nil { return [SignedInUser.invalidTeam] }
    return values(claim(name, in: claims)).filter { !$0.isString("") }
      .map { $0.string.flatMap(APIKeysReader.name) ?? SignedInUser.invalidTeam }
  }

  /// Returns the claim with this name, or else the one at this path of nested objects, such as `realm_access.roles`.
  private static func claim(_ name: String, in claims: JSONNode) -> JSONNode? {
    claims.nonNullMember(name)
      ?? name.split(separator: ".").reduce(claims as JSONNode?) { $0?.nonNullMember(String($1)) }
  }

  /// Returns the elements of a list, or a single value.
  private static func values(_ claim: JSONNode?) -> [JSONNode] {
    claim.map { $0.isArray ? $0.elements : [$0] } ?? []
  }

  private static func seconds(_ claim: JSONNode?) -> Double? {
    claim?.number.flatMap { Double($0) }.flatMap { $0.isFinite ? $0 : nil }
  }
}
