import Core
import JSON
import LLMProtocols

/// A JSON Web Token (RFC 7519) in the compact form of RFC 7515, whose signature has not been checked.
struct SignedToken {
  /// Enough for some 300 groups with a UUID each.
  static let maximumBytes = 16 << 10

  /// The header's `alg`. It only selects among the algorithms of the issuer's keys.
  let algorithm: String
  /// The header's `kid`.
  let keyID: String?
  let claims: JSONNode
  /// What the signature covers.
  let content: [UInt8]
  let signature: [UInt8]

  /// - Throws: Status 401 unless `text` has three parts, of which the first two are JSON objects.
  init(parsing text: String) throws(APIError) {
    guard text.utf8.count <= Self.maximumBytes else {
      throw .unauthenticated("The token is longer than \(Self.maximumBytes) bytes.")
    }
    let parts = text.utf8.split(separator: UInt8(ascii: "."), omittingEmptySubsequences: false)
    let decoded = parts.compactMap { Base64URL.decode(Substring($0)) }
    guard parts.count == 3, decoded.count == 3, let header = Self.object(decoded[0]),
      let claims = Self.object(decoded[1]), let algorithm = header.member("alg")?.string
    else { throw .unauthenticated("The token is not a signed JWT.") }
    // Otherwise one token would have thousands of spellings, each of which is remembered.
    guard Base64URL.encode(decoded[2]).utf8.elementsEqual(parts[2]) else {
      throw .unauthenticated("The token's signature is not in base64url without padding.")
    }
    guard header.member("crit") == nil else {
      throw .unauthenticated("The token requires an extension (crit), and none is supported.")
    }
    self.algorithm = algorithm
    self.claims = claims
    keyID = header.member("kid")?.string
    content = Array(text.utf8[..<parts[1].endIndex])
    signature = decoded[2]
  }

  /// Whether a credential is meant as a token: it starts as an encoded JSON object does, and has a dot.
  static func resembles(_ text: String) -> Bool {
    let startsAsObject = text.utf8.starts(with: "ey".utf8) || text.utf8.starts(with: "ew".utf8)
    return startsAsObject && text.utf8.contains(UInt8(ascii: "."))
  }

  /// Refuses a repeated name, which would otherwise count as a missing one.
  private static func object(_ bytes: [UInt8]) -> JSONNode? {
    guard let root = try? JSONDocument(parsing: bytes, limits: .init(depth: 16)).root, root.isObject
    else { return nil }
    let names = root.members.map(\.key)
    return Set(names).count == names.count ? root : nil
  }
}
