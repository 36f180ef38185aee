/// Credentials that a ``CredentialCache`` can keep.
package protocol ExpiringCredentials: Sendable, Equatable {
  /// In seconds since 1970. Nil means never.
  var expires: Int64? { get }
}
