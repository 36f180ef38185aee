import Core
import JSON
import LLMProtocols

/// What the claims of a token must be, and which of them name the user and the teams (RFC 7519, section 4.1).
struct ClaimRules: Sendable {
  /// An issuer's clock may be this many seconds ahead, so that a token works as soon as it is issued.
  private static let clockSkew = 5.0

  /// The claims that say whether an address is verified: in OpenID Connect Core (section 5.1), at Google's older
  /// endpoints, and in Entra ID.
  private static let verificationClaims = ["email_verified", "verified_email", "xms_edov"]

  let issuer: String
  /// A token must name one of them.
  let audiences: [String]
  let userClaim: String
  let teamClaim: String?
  /// Put before the name of each user. Empty for the first issuer.
  var userPrefix = ""
  /// The teams that this issuer may name. Nil allows all.
  var teams: Set<String>?
  /// The prefixes of the other issuers, with which no name of this one may start.
  var foreignPrefixes: [String] = []

  /// Returns the user, and the Unix time in seconds at which the token expires.
  ///
  /// - Parameters:
  ///   - claims: Those of a token whose `iss` is ``issuer``.
  ///   - now: A Unix time in seconds.
  /// - Throws: Status 401, with the claim that is wrong. No message repeats a part of the token.
  func check(_ claims: JSONNode, now: Double) throws(APIError) -> (
    user: SignedInUser, expiry: Double
  ) {
    let named = Self.values(claims.member("aud"))
    guard named.contains(where: { audiences.contains(where: $0.isString) }) else {
      throw .unauthenticated(
        "The token's audience (aud) is not \(audiences.joined(separator: " or ")).")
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
    let name = try userName(in: claims)
    // A wrong clock must not make a token the latest for good.
    let issuedAt = Self.seconds(claims.member("iat")).map {
      Int(min(max($0, 0), now + Self.clockSkew))
    }
    let groups = teamClaim.map { path in
      Self.values(Self.claim(path, in: claims))
        .compactMap { $0.string.flatMap(ConfiguredName.checked) }
        .filter { teams?.contains($0) ?? true }
    }
    return (SignedInUser(name: name, teams: groups, issuedAt: issuedAt), expiry)
  }

  private func userName(in claims: JSONNode) throws(APIError) -> String {
    guard let name = Self.claim(userClaim, in: claims)?.string.flatMap(ConfiguredName.checked)
    else {
      throw .unauthenticated("The token's claim \(userClaim) must be \(ConfiguredName.allowed).")
    }
    // Some issuers let people enter any address.
    let isAddress = userClaim == "email" || name.utf8.contains(UInt8(ascii: "@"))
    if isAddress, let claim = denial(in: claims) {
      throw .unauthenticated("The token's email address is not verified (\(claim)).")
    }
    let lowercase = name.lowercased().utf8
    if let prefix = foreignPrefixes.first(where: { lowercase.starts(with: $0.utf8) }) {
      throw .unauthenticated(
        "The token's user starts with \(prefix), which is another issuer's prefix.")
    }
    return userPrefix + name
  }

  /// Returns the claim that calls the address unverified, at the top of the token or beside the user's claim.
  private func denial(in claims: JSONNode) -> String? {
    let namespace =
      userClaim.lastIndex(where: { "./:".contains($0) }).map { userClaim[...$0] } ?? ""
    let paths =
      Self.verificationClaims.flatMap { [$0, namespace + $0] } + [userClaim + "_verified"]
    return paths.first { path in
      guard let flag = Self.claim(path, in: claims) else { return false }
      // Cognito and Entra ID also send strings and numbers.
      let text = flag.string?.lowercased() ?? flag.number
      return flag.bool != true && text != "true" && text != "1"
    }
  }

  /// Returns the claim at a path of nested objects, such as `realm_access.roles`.
  ///
  /// A dot can also be part of a name, as in `kubernetes.io.namespace`. The longest name that leads to a value counts.
  private static func claim(_ path: String, in claims: JSONNode) -> JSONNode? {
    if let value = claims.nonNullMember(path) { return value }
    for dot in path.indices.reversed() where path[dot] == "." {
      guard let object = claims.nonNullMember(String(path[..<dot])),
        let value = claim(String(path[dot...].dropFirst()), in: object)
      else { continue }
      return value
    }
    return nil
  }

  /// Returns the elements of a list, or a single value.
  private static func values(_ claim: JSONNode?) -> [JSONNode] {
    claim.map { $0.isArray ? $0.elements : [$0] } ?? []
  }

  private static func seconds(_ claim: JSONNode?) -> Double? {
    claim?.number.flatMap { Double($0) }.flatMap { $0.isFinite ? $0 : nil }
  }
}
