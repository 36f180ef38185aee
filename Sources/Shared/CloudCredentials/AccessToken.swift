package import JSON

/// An OAuth 2.0 access token (RFC 6749, section 5.1).
package struct AccessToken: ExpiringCredentials {
  package let value: String
  package let expires: Int64?

  /// - Parameters:
  ///   - value: The secret.
  ///   - lifetime: The seconds for which it is valid, if the issuer said so. It is replaced after an
  ///     hour at most, in case it was revoked.
  ///   - now: The Unix time in seconds.
  package init(_ value: String, lifetime: Double?, now: Int) {
    self.value = value
    expires = Int64(now) + Int64(Double.minimum(.maximum(lifetime ?? .infinity, 0), 3600))
  }

  init(response: JSONNode, now: Int) throws(CredentialError) {
    self.init(
      try response.token("access_token"), lifetime: response.seconds("expires_in"), now: now)
  }
}

extension JSONNode {
  /// Returns a string member of an identity service's response.
  ///
  /// - Throws: If it is missing, too long, or unfit for a header.
  package func token(_ name: String) throws(CredentialError) -> String {
    guard let token = (try? field(name))?.string, (1...16 << 10).contains(token.utf8.count),
      token.utf8.allSatisfy({ (0x20...0x7E).contains($0) })
    else { throw CredentialError("the response has no valid \(name)") }
    return token
  }

  /// Returns a member that counts seconds. Azure's metadata server sends it as a string.
  package func seconds(_ name: String) -> Double? {
    (try? field(name)).flatMap { $0.number ?? $0.string }.flatMap { Double($0) }
  }
}
