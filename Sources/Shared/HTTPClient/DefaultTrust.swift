import Glibc
package import NIOSSL

/// The CAs that a client trusts unless it is given its own: the system's, and those in the PEM file
/// that the environment variable `SSL_CERT_FILE` names.
///
/// The file adds to the system's CAs, as it does with OpenSSL and Go, which keep reading
/// `/etc/ssl/certs`. NIOSSL itself ignores the variable.
package enum DefaultTrust {
  private static let file: String? = {
    guard let value = getenv("SSL_CERT_FILE"), value.pointee != 0 else { return nil }
    return String(cString: value)
  }()

  /// Names the trusted CAs in error messages.
  static var name: String { file.map { "SSL_CERT_FILE (\($0))" } ?? "the system's trust store" }

  /// The CAs that are trusted beside the system's.
  package static var additionalRoots: [NIOSSLAdditionalTrustRoots] {
    guard let file else { return [] }
    return [.file(file)]
  }

  /// Returns a client configuration that trusts these CAs.
  package static func clientConfiguration() -> TLSConfiguration {
    var configuration = TLSConfiguration.makeClientConfiguration()
    configuration.additionalTrustRoots = additionalRoots
    return configuration
  }
}
