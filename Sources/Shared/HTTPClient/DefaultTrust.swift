package import ClientTLS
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

  /// The settings of an HTTP/1.1 client that trusts these CAs.
  package static var settings: ClientTLSSettings {
    var settings = ClientTLSSettings()
    if let file { settings.additionalRoots = [.file(file)] }
    settings.applicationProtocols = ["http/1.1"]
    return settings
  }

  /// The context for ``settings``. Clients share it, because loading the system's CAs is slow.
  package static let context = Result<NIOSSLContext, any Error> { try settings.makeContext() }
}
