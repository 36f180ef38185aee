import Crypto
import FoundationEssentials
import SwiftASN1
import X509

/// A certificate authority for tests, and a directory with `ca.crt`, `tls.crt` and `tls.key`.
///
/// Keys are P-256. Certificates are valid for `localhost`, `127.0.0.1`, `::1` and one other name.
package struct TestCertificates: Sendable {
  /// A certificate and its key, as PEM text.
  package typealias Pair = (certificate: String, key: String)

  package let directory: String
  /// The authority's certificate as PEM text.
  package let authority: String
  /// The contents of `tls.crt` and `tls.key`.
  package private(set) var pair: Pair = ("", "")

  private let authorityKey = P256.Signing.PrivateKey()
  private let authorityName: DistinguishedName
  private let serviceName: String
  private let expiry: Date

  private static let validFrom = Date(timeIntervalSince1970: 1_000_000_000)

  /// Makes an authority and a pair, and writes them into `directory`, which is created if needed.
  ///
  /// - Parameters:
  ///   - serviceName: The other name for which certificates are valid.
  ///   - expiry: The end of all certificates' validity, in seconds since 1970.
  package init(
    directory: String, serviceName: String = "hook.default.svc", expiry: Int = 4_000_000_000
  ) throws {
    self.serviceName = serviceName
    self.directory = directory
    self.expiry = Date(timeIntervalSince1970: Double(expiry))
    authorityName = try DistinguishedName { CommonName("test authority \(UUID())") }
    let certificate = try Certificate(
      version: .v3, serialNumber: Certificate.SerialNumber(),
      publicKey: Certificate.PublicKey(authorityKey.publicKey),
      notValidBefore: Self.validFrom, notValidAfter: self.expiry,
      issuer: authorityName, subject: authorityName,
      extensions: Certificate.Extensions {
        Critical(BasicConstraints.isCertificateAuthority(maxPathLength: nil))
        Critical(KeyUsage(keyCertSign: true, cRLSign: true))
      },
      issuerPrivateKey: Certificate.PrivateKey(authorityKey))
    authority = try certificate.serializeAsPEM().pemString
    pair = try issue(commonName: "localhost")
    try FileManager.default.createDirectory(atPath: directory, withIntermediateDirectories: true)
    try writeFile(authority, to: authorityPath)
    try writePair()
  }

  package var certificatePath: String { "\(directory)/tls.crt" }
  package var keyPath: String { "\(directory)/tls.key" }
  package var authorityPath: String { "\(directory)/ca.crt" }

  /// Writes ``pair`` to new files, which replace `tls.crt` and `tls.key`.
  package func writePair() throws {
    try writeFile(pair.key, to: keyPath)
    try writeFile(pair.certificate, to: certificatePath)
  }

  /// Issues another pair for server and client use, without writing it.
  package func issue(commonName: String) throws -> Pair {
    let key = P256.Signing.PrivateKey()
    let certificate = try Certificate(
      version: .v3, serialNumber: Certificate.SerialNumber(),
      publicKey: Certificate.PublicKey(key.publicKey),
      notValidBefore: Self.validFrom, notValidAfter: expiry, issuer: authorityName,
      subject: DistinguishedName { CommonName(commonName) },
      extensions: Certificate.Extensions {
        Critical(BasicConstraints.notCertificateAuthority)
        Critical(KeyUsage(digitalSignature: true))
        try ExtendedKeyUsage([.serverAuth, .clientAuth])
        SubjectAlternativeNames([
          .dnsName("localhost"), .dnsName(serviceName),
          .ipAddress(ASN1OctetString(contentBytes: [127, 0, 0, 1])),
          .ipAddress(ASN1OctetString(contentBytes: Self.loopbackV6)),
        ])
      },
      issuerPrivateKey: Certificate.PrivateKey(authorityKey))
    return (try certificate.serializeAsPEM().pemString, key.pemRepresentation)
  }

  private static let loopbackV6: ArraySlice<UInt8> = [
    0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 1,
  ]
}

/// Runs `body` with certificates in a temporary directory.
package func withCertificates<Result>(
  _ body: (TestCertificates) async throws -> Result
) async throws -> Result {
  try await withTemporaryDirectory { try await body(TestCertificates(directory: $0)) }
}
