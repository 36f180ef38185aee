import Core
import Crypto
import FoundationEssentials
import NIOCore
import ObjectStore

/// A digest that a client sent for its request body, and the hash of the bytes received so far.
struct BodyDigest {
  /// The algorithms of RFC 9530, section 7.2, that are cryptographic hashes.
  private static let algorithms: [String: any HashFunction.Type] = [
    "sha-256": SHA256.self, "sha-512": SHA512.self, "md5": Insecure.MD5.self,
    "sha": Insecure.SHA1.self,
  ]

  /// The name of the header, for error messages.
  private let header: String
  private let expected: Data
  private var hasher: any HashFunction

  /// Parses `Content-MD5` (RFC 1864), `Content-Digest` and `Repr-Digest` (RFC 9530), and `Digest`
  /// (RFC 3230).
  ///
  /// - Throws: A 400 for a digest that cannot be verified. Ignoring it could acknowledge wrong
  ///   bytes.
  static func all(in headers: RequestHeaders) throws(ErrorResponse) -> [BodyDigest] {
    if let trailer = headers.trailer?.lowercased(),
      trailer.split(separator: ",").contains(where: {
        $0.hasSuffix("digest") || $0.hasSuffix("md5")
      })
    {
      throw .badRequest("a digest must be sent as a header, not as a trailer")
    }
    var digests: [BodyDigest] = []
    if let text = headers.contentMD5 {
      digests.append(try BodyDigest("Content-MD5", Insecure.MD5.self, text[...]))
    }
    digests += try parse("Content-Digest", headers.contentDigest)
    digests += try parse("Repr-Digest", headers.representationDigest)
    digests += try parse("Digest", headers.legacyDigest)
    return digests
  }

  /// Parses a list such as `sha-256=:BASE64:, sha-512=:BASE64:`. The colons are optional.
  private static func parse(_ header: String, _ list: String?) throws(ErrorResponse) -> [BodyDigest]
  {
    guard let list else { return [] }
    // As in every structured field, the last member with a name counts (RFC 9651, section 4.2.2).
    var digests: [String: BodyDigest] = [:]
    for member in list.split(separator: ",") {
      let name = member.prefix { $0 != "=" }.trimmingBlanks().lowercased()
      guard let algorithm = algorithms[name] else { continue }
      let value = member.drop { $0 != "=" }.dropFirst().prefix { $0 != ";" }.trimmingBlanks()
      digests[name] = try BodyDigest(header, algorithm, value.filter { $0 != ":" }[...])
    }
    if digests.isEmpty {
      throw .badRequest("\(header) must use sha-256, sha-512, sha or md5, as in sha-256=:BASE64:")
    }
    return Array(digests.values)
  }

  private init<Hash: HashFunction>(
    _ header: String, _ algorithm: Hash.Type, _ base64: Substring
  ) throws(ErrorResponse) {
    guard let expected = Data(base64Encoded: String(base64)),
      expected.count == Hash.Digest.byteCount
    else {
      throw .badRequest(
        "\(header) must have the Base64 encoding of a \(Hash.Digest.byteCount)-byte digest")
    }
    self.header = header
    self.expected = expected
    hasher = Hash()
  }

  mutating func update(_ bytes: ByteBuffer) { hasher.update(bytes) }

  /// Throws a 400 unless the bytes so far have the expected digest.
  func verify() throws(ErrorResponse) {
    guard hasher.finalize().elementsEqual(expected) else {
      throw .badRequest("the body does not match its \(header): nothing was stored")
    }
  }
}
