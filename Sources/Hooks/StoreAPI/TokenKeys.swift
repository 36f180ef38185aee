import Core
import Crypto
import CryptoExtras
import JSON
import Kubernetes

/// The public keys with which the API server signs service account tokens (RFC 7517).
///
/// A signature shows cheaply who a token was issued to. Only a TokenReview shows that the token is
/// still valid.
struct TokenKeys: Sendable {
  private typealias Verifier = @Sendable (_ signature: [UInt8], _ content: [UInt8]) throws -> Bool

  private var verifiers: [Verifier] = []

  /// - Parameter keys: JSON Web Keys. Those of a type that Kubernetes does not use are ignored.
  init(_ keys: [JSONValue] = []) {
    verifiers = keys.compactMap { try? Self.verifier(for: $0) }
  }

  /// Whether one of the keys has signed the token.
  func hasSigned(_ token: ServiceAccountToken) -> Bool {
    guard let dot = token.text.lastIndex(of: "."),
      let signature = Base64URL.decode(token.text[dot...].dropFirst())
    else { return false }
    let content = Array(token.text[..<dot].utf8)
    return verifiers.contains { (try? $0(signature, content)) == true }
  }

  /// Each key has one algorithm (RFC 7518, section 3.1), so a token's header is never read.
  private static func verifier(for key: JSONValue) throws -> Verifier? {
    func bytes(_ name: String) -> [UInt8] { Base64URL.decode(key[name]?.string ?? "") ?? [] }
    let point = bytes("x") + bytes("y")
    switch key["alg"]?.string {
    case "RS256":
      let key = try _RSA.Signing.PublicKey(n: bytes("n"), e: bytes("e"))
      return {
        key.isValidSignature(.init(rawRepresentation: $0), for: $1, padding: .insecurePKCS1v1_5)
      }
    case "ES256":
      let key = try P256.Signing.PublicKey(rawRepresentation: point)
      return { try key.isValidSignature(.init(rawRepresentation: $0), for: $1) }
    case "ES384":
      let key = try P384.Signing.PublicKey(rawRepresentation: point)
      return { try key.isValidSignature(.init(rawRepresentation: $0), for: $1) }
    case "ES512":
      let key = try P521.Signing.PublicKey(rawRepresentation: point)
      return { try key.isValidSignature(.init(rawRepresentation: $0), for: $1) }
    default: return nil
    }
  }
}
