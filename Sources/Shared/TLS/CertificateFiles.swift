import Core
import NIOSSL
import ServiceKit

/// A certificate and its key in a directory, as Kubernetes mounts a TLS Secret.
struct CertificateFiles: Sendable {
  let directory: String

  var certificate: String { directory + "/tls.crt" }
  var key: String { directory + "/tls.key" }
  var authorities: String { directory + "/ca.crt" }

  private static let maximumBytes = 1 << 20

  /// Returns the text of `ca.crt`, or `nil` if that optional file is missing or empty.
  func readTrustBundle() -> String? {
    guard let bytes = try? Self.read(authorities), !bytes.isEmpty else { return nil }
    return String(decoding: bytes, as: UTF8.self)
  }

  static func read(_ path: String) throws(FatalError) -> [UInt8] {
    do {
      return try SmallFile.read(path, limit: maximumBytes)
    } catch {
      throw FatalError(
        "cannot read \(path) (\(error.reason)): mount a Secret with tls.crt and tls.key there, "
          + "or name another directory",
        code: .certificates)
    }
  }

  /// Loads the CA certificates in a PEM file. Throws if there are none.
  static func caCertificates(inFile path: String) throws(FatalError) -> [NIOSSLCertificate] {
    let bytes: [UInt8]
    do {
      bytes = try SmallFile.read(path, limit: maximumBytes)
    } catch {
      throw FatalError(
        "cannot read the client CA file \(path) (\(error.reason))", code: .certificates)
    }
    guard let certificates = try? NIOSSLCertificate.fromPEMBytes(bytes), !certificates.isEmpty
    else {
      throw FatalError(
        "the client CA file \(path) holds no certificate in PEM form", code: .certificates)
    }
    return certificates
  }
}
