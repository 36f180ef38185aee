import Core
import Crypto
import CryptoExtras
import FoundationEssentials
import JSON

/// The credentials with which the agent reads Google Drive.
package enum GoogleCredentials: Sendable {
  /// A service account, which can read the files shared with its email address.
  case serviceAccount(GoogleServiceAccount)
  /// The OAuth refresh token of a user who granted the `drive.readonly` scope.
  case refreshToken(String, clientID: String, clientSecret: String)
}

/// A service account's key file
/// (https://developers.google.com/identity/protocols/oauth2/service-account).
package struct GoogleServiceAccount: Sendable, CustomStringConvertible {
  /// The address to share files with.
  package let email: String
  let keyID: String?
  /// The token endpoint.
  let tokens: WebAddress
  private let key: _RSA.Signing.PrivateKey

  /// An invalid key file. The description never includes the file's contents.
  package struct ValidationError: Error, Sendable, Hashable, CustomStringConvertible {
    package let description: String
  }

  /// Parses the JSON contents of a key file.
  package init(parsing file: [UInt8]) throws(ValidationError) {
    guard let value = try? JSONValue(parsing: file, limits: .init(bytes: 64 << 10, depth: 4)) else {
      throw ValidationError(description: "the service account key is not valid JSON")
    }
    guard value["type"]?.string == "service_account" else {
      throw ValidationError(description: "the key's \"type\" is not \"service_account\"")
    }
    guard let email = value["client_email"]?.string, !email.isEmpty else {
      throw ValidationError(description: "the service account key lacks \"client_email\"")
    }
    // This accepts PKCS #8 and PKCS #1, and rejects keys shorter than 2048 bits.
    guard let pem = value["private_key"]?.string,
      let key = try? _RSA.Signing.PrivateKey(pemRepresentation: pem)
    else {
      throw ValidationError(
        description: "\"private_key\" of the service account is not an RSA key in PEM format")
    }
    guard let tokens = value["token_uri"]?.string.flatMap({ WebAddress($0) }) else {
      throw ValidationError(description: "\"token_uri\" of the service account is not a URL")
    }
    self.email = email
    self.key = key
    self.tokens = tokens
    keyID = value["private_key_id"]?.string
  }

  package var description: String { email }

  /// Returns a signed JWT to exchange for an access token (RFC 7523, section 3).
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
    // The compact form (RFC 7515, section 7.1) with an RS256 signature (RFC 7518, section 3.3).
    let signed = "\(Base64URL.encode(header.bytes)).\(Base64URL.encode(claims.bytes))"
    let signature = try key.signature(
      for: SHA256.hash(data: Array(signed.utf8)), padding: .insecurePKCS1v1_5)
    return "\(signed).\(Base64URL.encode(signature.rawRepresentation))"
  }
}
