import Core
import JSON
import JWTKit
import LLMProtocols
import ServiceKit
import Synchronization

/// One version of an issuer's JSON Web Key Set (RFC 7517), with the tokens that its keys have verified.
///
/// A remembered token therefore ends with the set. Only public keys for signatures are kept.
final class KeySet: Sendable {
  /// A token that was valid, and the Unix time in seconds at which it expires.
  typealias Verified = (user: SignedInUser, expiry: Double)

  private struct Key {
    let id: String?
    let algorithm: any JWTAlgorithm
  }

  static let maximumBytes = 1 << 20
  /// The algorithms of each type of key, or of its curve (RFC 7518, section 3.1, and RFC 8037).
  private static let algorithms = [
    "RSA": ["RS256", "RS384", "RS512", "PS256", "PS384", "PS512"], "P-256": ["ES256"],
    "P-384": ["ES384"], "P-521": ["ES512"], "Ed25519": ["EdDSA"],
  ]
  private static let modulusBytes = 256...1024
  private static let maximumKeys = 256
  /// How many keys are tried for one token. There is more than one only if IDs are missing.
  private static let maximumAttempts = 8
  /// The total length of the remembered tokens, of which less is kept. That is some 16,000 ordinary ones.
  private static let maximumRememberedBytes = 16 << 20

  /// What it was parsed from.
  let bytes: [UInt8]
  private let keys: [Key]
  private let remembered = Mutex<(tokens: [SHA256Hash: Verified], bytes: Int)>(([:], 0))

  /// Skips the keys that are unusable, so that they do not take the others with them.
  ///
  /// - Throws: If `bytes` is no key set.
  init(parsing bytes: [UInt8]) async throws(ConfigurationError) {
    var keys: [Key] = []
    for entry in try Self.entries(bytes) {
      for jwk in Self.variants(of: entry) {
        // A collection would fall back on its first key, and take a missing algorithm from the first token.
        guard let algorithm = try? await JWTKeyCollection().add(jwk: jwk).getKey() else { continue }
        keys.append(Key(id: entry.member("kid")?.string, algorithm: algorithm))
      }
    }
    self.bytes = bytes
    self.keys = keys
  }

  var isEmpty: Bool { keys.isEmpty }

  /// Whether any key could have this algorithm. That is never so for `none` and the symmetric ones.
  static func supports(_ algorithm: String) -> Bool {
    algorithms.values.contains { $0.contains(algorithm) }
  }

  /// - Throws: If `bytes` is no key set.
  static func entries(_ bytes: [UInt8]) throws(ConfigurationError) -> [JSONNode] {
    guard let list = try? JSONDocument(parsing: bytes).root.member("keys"), list.isArray,
      list.elementCount <= maximumKeys
    else {
      throw ConfigurationError(problems: [
        #"it must be a JSON Web Key Set, which is an object with a list of up to \#(maximumKeys) "keys""#
      ])
    }
    return list.elements
  }

  func hasKey(withID id: String?) -> Bool { keys.contains { $0.id == id } }

  func hasSigned(_ token: SignedToken) -> Bool {
    let candidates = keys.filter { key in
      let hasOtherID = key.id != nil && token.keyID != nil && key.id != token.keyID
      return key.algorithm.name == token.algorithm && !hasOtherID
    }
    return candidates.prefix(Self.maximumAttempts).contains {
      (try? $0.algorithm.verify(token.signature, signs: token.content)) == true
    }
  }

  /// Returns what is remembered of the token with this hash, even if it has expired.
  func recall(_ hash: SHA256Hash) -> Verified? { remembered.withLock { $0.tokens[hash] } }

  func remember(_ token: Verified, as hash: SHA256Hash, length: Int) {
    remembered.withLock { remembered in
      if remembered.bytes >= Self.maximumRememberedBytes { remembered = ([:], 0) }
      remembered.tokens[hash] = token
      remembered.bytes += length
    }
  }

  /// Returns the public part of an entry, once for each algorithm that it may verify.
  private static func variants(of entry: JSONNode) -> [JWK] {
    func text(_ name: String) -> String? { entry.member(name)?.string }
    let mayVerify = entry.member("key_ops")?.containsElement { $0.isString("verify") } ?? true
    guard mayVerify, text("use") ?? "sig" == "sig" else { return [] }
    let curve = text("crv") ?? ""
    let names = algorithms[text("kty") == "RSA" ? "RSA" : curve] ?? []
    return names.filter { text("alg") ?? $0 == $0 }.compactMap { name in
      let algorithm = JWK.Algorithm(rawValue: name)
      switch text("kty") {
      case "RSA":
        let modulus = Base64URL.decode(text("n") ?? "")?.drop { $0 == 0 } ?? []
        guard modulusBytes.contains(modulus.count) else { return nil }
        return .rsa(algorithm, identifier: "key", modulus: text("n"), exponent: text("e"))
      case "EC":
        return .ecdsa(
          algorithm, identifier: "key", x: text("x"), y: text("y"), curve: .init(rawValue: curve))
      case "OKP":
        return .octetKeyPair(
          algorithm, identifier: "key", x: text("x"), y: nil, curve: .init(rawValue: curve))
      default: return nil
      }
    }
  }
}
