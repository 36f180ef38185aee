import Crypto
import CryptoExtras
import FoundationEssentials

/// A private RSA key that signs as RS256 says (RFC 7518, section 3.3).
struct GoogleSigningKey: Sendable {
  private let key: _RSA.Signing.PrivateKey

  /// - Parameter pem: PKCS #8 or PKCS #1.
  /// - Returns: nil if it is none, or has less than 2048 bits.
  init?(pem: String) {
    guard let key = try? _RSA.Signing.PrivateKey(pemRepresentation: pem) else { return nil }
    self.key = key
  }

  /// A JSON Web Token in its compact form (RFC 7515, section 7.1).
  ///
  /// - Parameters:
  ///   - header: JSON.
  ///   - claims: JSON.
  func token(header: [UInt8], claims: [UInt8]) throws -> String {
    let signed = "\(Self.text(header)).\(Self.text(claims))"
    let signature = try key.signature(
      for: SHA256.hash(data: Array(signed.utf8)), padding: .insecurePKCS1v1_5)
    return "\(signed).\(Self.text(signature.rawRepresentation))"
  }

  /// Base64 for addresses, without padding (RFC 7515, section 2).
  private static func text(_ bytes: some Sequence<UInt8>) -> String {
    Data(bytes).base64EncodedString().replacing("+", with: "-").replacing("/", with: "_")
      .replacing("=", with: "")
  }
}
