import Core
import JSON

/// A service account token and its claims (RFC 7519). Only a TokenReview shows that they are true.
package struct ServiceAccountToken: Sendable, Hashable {
  /// The secret JWT.
  package let text: String
  /// The `jti` claim. Admission policies see it as `JTI=<id>` in the user's `credential-id`.
  package let id: String?
  /// The namespace of the service account.
  package let namespace: String?
  /// The UID of the service account.
  let accountUID: String?
  /// The UID of the Secret that the token is bound to.
  package let secretUID: String?
  package let audiences: [String]
  /// From `iat` to `exp`, in Unix seconds.
  package let validity: ClosedRange<Int>

  /// Returns nil if `text` is not a JWT with audiences and an expiry.
  package init?(_ text: String) {
    let parts = text.split(separator: ".")
    guard parts.count == 3, let payload = Base64URL.decode(parts[1]),
      let claims = try? JSONValue(parsing: payload),
      let audiences = claims["aud"]?.array, let issuedAt = claims["iat"]?.integer,
      let expiresAt = claims["exp"]?.integer, 0 <= issuedAt, issuedAt <= expiresAt
    else { return nil }
    self.text = text
    id = claims["jti"]?.string
    namespace = claims["kubernetes.io"]?["namespace"]?.string
    accountUID = claims["kubernetes.io"]?["serviceaccount"]?["uid"]?.string
    secretUID = claims["kubernetes.io"]?["secret"]?["uid"]?.string
    self.audiences = audiences.compactMap(\.string)
    validity = issuedAt...expiresAt
  }
}

extension ServiceAccountToken: CustomStringConvertible {
  package var description: String { "(redacted)" }
}
