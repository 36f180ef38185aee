import Core
import Crypto
import FoundationEssentials
import JSON
import Kubernetes

@testable import StoreAPI

/// A bearer token has the claims that were signed, and only its signer's key verifies it.
///
/// The input is used as a whole token, as the claims of a signed token, and as a JSON Web Key.
enum BearerTokenTarget {
  private static let validClaims = Array(#"{"aud":["a"],"iat":1,"exp":2}"#.utf8)

  static func run(_ input: [UInt8]) throws -> Bool {
    let secret = P256.Signing.PrivateKey()
    let point = [UInt8](secret.publicKey.rawRepresentation)
    let x = JSONValue.string(Base64URL.encode(point.prefix(32)))
    let y = JSONValue.string(Base64URL.encode(point.suffix(32)))
    let key: JSONValue = ["alg": "ES256", "x": x, "y": y]
    let keys = TokenKeys([key])

    if let forged = ServiceAccountToken(String(decoding: input, as: UTF8.self)) {
      try require(!keys.hasSigned(forged), "a token cannot be forged")
      try require(forged.description == "(redacted)", "a token is not printed")
    }

    guard let json = try? JSONValue(parsing: input) else { return false }
    if let token = try sign(validClaims, with: secret) {
      try require(!TokenKeys([json]).hasSigned(token), "another key does not verify a token")
      try require(TokenKeys([json, key]).hasSigned(token), "a bad key does not hide a good one")
    }

    guard let token = try sign(input, with: secret) else { return false }
    try require(keys.hasSigned(token), "the signer's key verifies a token")
    try require(token.validity.lowerBound >= 0, "the lifetime cannot overflow")
    try require(token.validity.upperBound == json["exp"]?.integer, "the expiry is the signed one")
    let namespace: String? = json["kubernetes.io"]?["namespace"]?.string
    try require(token.namespace == namespace, "the namespace is the signed one")
    if let changed = ServiceAccountToken("A" + token.text) {
      try require(!keys.hasSigned(changed), "the signature covers the header")
    }
    return true
  }

  /// Returns nil if the claims are refused.
  private static func sign(
    _ claims: [UInt8], with secret: P256.Signing.PrivateKey
  ) throws -> ServiceAccountToken? {
    let content = "e30." + Base64URL.encode(claims)
    let bytes = [UInt8](content.utf8)
    let signature = Base64URL.encode(try secret.signature(for: bytes).rawRepresentation)
    return ServiceAccountToken("\(content).\(signature)")
  }
}
