import CloudCredentials
import FoundationEssentials

/// A short-lived registry password.
struct CloudPassword: ExpiringCredentials {
  /// The `Authorization` value for Basic authentication.
  let authorization: String
  let expires: Int64?

  /// - Parameters:
  ///   - login: `user:password`.
  ///   - token: The token whose expiry it shares.
  init(_ login: Data, like token: AccessToken) {
    authorization = "Basic " + login.base64EncodedString()
    expires = token.expires
  }
}
