import Core
import Crypto
import FoundationEssentials
import JSON

@testable import Accounting

/// cortex-api accepts only a token that the issuer has signed, with the claims that it requires.
///
/// The input is used as a whole token, as the header and the claims of a signed token, and as a JSON Web Key.
enum JWTTarget {
  private static let header = Array(#"{"alg":"ES256"}"#.utf8)
  private static let rules = ClaimRules(
    issuer: "i", audiences: ["a"], userClaim: "sub", teamClaim: "realm.roles")

  static func run(_ input: [UInt8]) async throws -> Bool {
    let secret = P256.Signing.PrivateKey()
    let point = secret.publicKey.rawRepresentation
    let key: JSONValue = [
      "kty": "EC", "crv": "P-256", "x": .string(Base64URL.encode(point.prefix(32))),
      "y": .string(Base64URL.encode(point.suffix(32))),
    ]
    func set(_ keys: [JSONValue]) async throws -> KeySet {
      try await KeySet(parsing: (["keys": .array(keys)] as JSONValue).encoded)
    }
    func sign(_ header: [UInt8], _ claims: [UInt8]) throws -> SignedToken? {
      let content = "\(Base64URL.encode(header)).\(Base64URL.encode(claims))"
      let signature = try secret.signature(for: Data(content.utf8)).rawRepresentation
      return try? SignedToken(parsing: "\(content).\(Base64URL.encode(signature))")
    }
    let keys = try await set([key])

    if let forged = try? SignedToken(parsing: String(decoding: input, as: UTF8.self)) {
      try require(!keys.hasSigned(forged), "a token cannot be forged")
    }
    guard let json = try? JSONValue(parsing: input), let token = try sign(header, input) else {
      return false
    }
    try require(keys.hasSigned(token), "the issuer's key verifies a token")
    try require(await !set([json]).hasSigned(token), "another key does not verify a token")
    try require(await set([json, key]).hasSigned(token), "a bad key does not hide a good one")
    if let other = try sign(input, Array("{}".utf8)), keys.hasSigned(other) {
      try require(json["alg"] == "ES256", "a key has only its own algorithm")
    }
    guard let (user, expiry) = try? rules.check(token.claims, now: 100) else { return false }
    try require(json["iss"] == "i", "the issuer is the configured one")
    try require(
      json["aud"] == "a" || json["aud"]?.array?.contains("a") == true, "the audience is the gateway"
    )
    try require(expiry > 100 && expiry.isFinite, "a token has not expired, and will")
    try require(json["sub"]?.string == user.name, "the user is the signed one")
    try require(
      user.teams?.allSatisfy { !$0.isEmpty && !$0.utf8.contains(10) } == true,
      "teams can be stored as lines")
    return true
  }
}
