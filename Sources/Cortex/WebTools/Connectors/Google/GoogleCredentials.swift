import Crypto
import CryptoExtras
import FoundationEssentials
import JSON

/// As whom Google is asked.
package enum GoogleCredentials: Sendable {
  /// It sees what is shared with its own address.
  case serviceAccount(GoogleServiceAccount)
  /// Of a person who has allowed a client to read their files, with the scope `drive.readonly`.
  case refreshToken(String, clientID: String, clientSecret: String)
}

/// The key of a service account, as Google gives it in a file
/// (https://developers.google.com/identity/protocols/oauth2/service-account).
package struct GoogleServiceAccount: Sendable, CustomStringConvertible {
  /// Files are shared with it to be read.
  package let email: String
  let keyID: String?
  /// Where access tokens are given for its signature.
  let tokens: WebAddress
  let key: GoogleSigningKey

  /// Says what is wrong with a file, without anything of its contents.
  package struct ValidationError: Error, Sendable, Hashable, CustomStringConvertible {
    package let description: String
  }

  /// - Parameter file: the contents of the file, JSON.
  package init(parsing file: [UInt8]) throws(ValidationError) {
    guard let value = try? JSONValue(parsing: file, limits: .init(bytes: 64 << 10, depth: 4)) else {
      throw ValidationError(description: "the key of the service account is no JSON")
    }
    guard value["type"]?.string == "service_account" else {
      throw ValidationError(description: "the key is of no service account: its \"type\" says so")
    }
    guard let email = value["client_email"]?.string, !email.isEmpty else {
      throw ValidationError(description: "the key of the service account lacks \"client_email\"")
    }
    guard let key = value["private_key"]?.string.flatMap(GoogleSigningKey.init(pem:)) else {
      throw ValidationError(
        description: "\"private_key\" of the service account is no RSA key in PEM")
    }
    guard let tokens = value["token_uri"]?.string.flatMap({ WebAddress($0) }) else {
      throw ValidationError(description: "\"token_uri\" of the service account is no address")
    }
    self.email = email
    self.key = key
    self.tokens = tokens
    keyID = value["private_key_id"]?.string
  }

  package var description: String { email }

  /// Asks for an access token in its own name (RFC 7523, section 3).
  func assertion(at now: Int64) throws -> String {
    var header = JSONWriter()
    header.object {
      $0.field("alg", "RS256")
      $0.field("typ", "JWT")
      if let keyID { $0.field("kid", keyID) }
    }
    var claims = JSONWriter()
    claims.object {
      $0.field("iss", email)
      $0.field("scope", "https://www.googleapis.com/auth/drive.readonly")
      $0.field("aud", tokens.description)
      $0.field("iat", now)
      $0.field("exp", now + 3600)
    }
    return try key.token(header: header.bytes, claims: claims.bytes)
  }
}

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
    Data(bytes).base64EncodedString(options: [.base64URLAlphabet, .omitPaddingCharacter])
  }
}
