/// AWS access keys. Descriptions and reflection redact them.
package struct AWSCredentials: ExpiringCredentials, Hashable {
  package var accessKeyID: String
  package var secretAccessKey: String
  /// The token of temporary credentials, which is sent with each request.
  package var sessionToken: String?
  /// In seconds since 1970. Nil means never.
  package var expires: Int64?

  package init(
    accessKeyID: String, secretAccessKey: String, sessionToken: String? = nil,
    expires: Int64? = nil
  ) {
    self.accessKeyID = accessKeyID
    self.secretAccessKey = secretAccessKey
    self.sessionToken = sessionToken
    self.expires = expires
  }
}

extension AWSCredentials: CustomStringConvertible, CustomDebugStringConvertible, CustomReflectable {
  package var description: String { "(redacted)" }
  package var debugDescription: String { description }
  package var customMirror: Mirror { Mirror(self, children: [:]) }
}

/// A provider of AWS credentials.
package protocol AWSCredentialSource: Sendable {
  /// The name for error messages, such as `environment`.
  var name: String { get }

  /// Fetches fresh credentials. Implementations must time out within seconds.
  ///
  /// - Returns: Nil if this source is not configured.
  /// - Throws: If it is configured but fails. The chain then stops instead of silently falling back
  ///   to another identity.
  func fetch() async throws(CredentialError) -> AWSCredentials?
}
