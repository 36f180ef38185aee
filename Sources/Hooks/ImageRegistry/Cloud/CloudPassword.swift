import CloudCredentials
import FoundationEssentials
import JSON

/// A short-lived registry password.
struct CloudPassword: ExpiringCredentials {
  /// A password is replaced at least this often, in seconds, in case it was revoked.
  private static let maximumLifetime = 3600.0

  /// The `Authorization` value for Basic authentication.
  let authorization: String
  let expires: Int64?

  /// - Parameters:
  ///   - login: `user:password`.
  ///   - lifetime: The seconds for which it is valid, if the issuer said so.
  ///   - now: The Unix time in seconds.
  init(_ login: Data, lifetime: Double?, now: Int) {
    authorization = "Basic " + login.base64EncodedString()
    let seconds = Double.minimum(.maximum(lifetime ?? .infinity, 0), Self.maximumLifetime)
    expires = Int64(now) + Int64(seconds)
  }
}

extension JSONNode {
  /// Returns a string member of an identity service's response.
  func token(_ name: String) throws(CredentialError) -> String {
    guard let token = self[name]?.string, !token.isEmpty, token.utf8.count <= 16 << 10 else {
      throw CredentialError("the response has no valid \(name)")
    }
    return token
  }

  /// Returns a member that counts seconds. Azure's metadata server sends it as a string.
  func seconds(_ name: String) -> Double? {
    (self[name]?.number ?? self[name]?.string).flatMap { Double($0) }
  }
}
