import Core
import NIOCore
package import NIOSSL

/// Makes the TLS handlers of the connections to one host.
package struct TLSClient: Sendable {
  private let context: NIOSSLContext
  private let host: String
  /// `nil` for a DNS name.
  private let address: IPAddress?
  /// Whether the certificate's names are checked here, because the socket's peer is a proxy.
  private let checksNames: Bool

  /// The latest context without a check of the host, because loading CA certificates is slow.
  private static let derived = Observed<(from: NIOSSLContext, context: NIOSSLContext)?>(nil)

  /// - Parameters:
  ///   - context: The trusted CA certificates and other settings.
  ///   - host: The DNS name or IP address that the certificate must name.
  ///   - isTunneled: Whether the connections go through a proxy.
  /// - Throws: If the context's certificates cannot be loaded again.
  package init(_ context: NIOSSLContext, host: String, isTunneled: Bool) throws {
    var configuration = context.configuration
    self.host = host
    address = IPAddress(host)
    checksNames = isTunneled && configuration.certificateVerification == .fullVerification
    guard checksNames, address != nil else {
      self.context = context
      return
    }
    // NIOSSL takes the expected address from the socket, so it only verifies the chain here.
    configuration.certificateVerification = .noHostnameVerification
    let known = Self.derived.current.flatMap { $0.from === context ? $0.context : nil }
    let chainOnly = try known ?? NIOSSLContext(configuration: configuration)
    Self.derived.update { $0 = (context, chainOnly) }
    self.context = chainOnly
  }

  /// Returns the handler for one connection.
  ///
  /// - Throws: If the host is not a valid server name.
  package func makeHandler() throws -> NIOSSLClientHandler {
    // An IP address must not be sent as a server name (SNI).
    let name = address == nil ? host : nil
    guard checksNames else {
      return try NIOSSLClientHandler(context: context, serverHostname: name)
    }
    return try ._makeSSLClientHandler(context: context, serverHostname: name) { leaf, channel in
      channel.eventLoop.makeCompletedFuture {
        guard isNamed(in: leaf) else { throw NIOSSLExtraError.failedToValidateHostname }
      }
    }
  }

  /// Whether a subject alternative name matches the host (RFC 9525, section 6).
  private func isNamed(in certificate: NIOSSLCertificate) -> Bool {
    let names = certificate._subjectAlternativeNames()
    if let address {
      return names.contains {
        $0.nameType == .ipAddress && $0.contents.elementsEqual(address.bytes)
      }
    }
    let labels = host.lowercased().split(separator: ".")
    return names.contains { name in
      let pattern = String(decoding: name.contents, as: UTF8.self).lowercased().split(
        separator: ".")
      return name.nameType == .dnsName
        && (pattern == labels || pattern == ["*"] + labels.dropFirst())
    }
  }
}
