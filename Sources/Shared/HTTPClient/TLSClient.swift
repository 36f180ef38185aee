import Core
import NIOCore
package import NIOSSL

/// Makes the TLS handlers of the connections to one host.
package struct TLSClient: Sendable {
  private let context: NIOSSLContext
  /// `nil` for an IP address, which must not be sent as a server name (SNI).
  private let serverName: String?
  /// The address that the certificate must name, if the socket's peer is a proxy.
  private var tunneledAddress: IPAddress?

  /// The latest context without a check of the host, because loading CA certificates is slow.
  private static let derived = Observed<(from: NIOSSLContext, context: NIOSSLContext)?>(nil)

  /// - Parameters:
  ///   - context: The trusted CA certificates and other settings.
  ///   - host: The DNS name or IP address that the certificate must name.
  ///   - isTunneled: Whether the connections go through a proxy.
  /// - Throws: If the context's certificates cannot be loaded again.
  package init(_ context: NIOSSLContext, host: String, isTunneled: Bool) throws {
    let address = IPAddress(host)
    serverName = address == nil ? host : nil
    var configuration = context.configuration
    guard isTunneled, let address, configuration.certificateVerification == .fullVerification else {
      self.context = context
      return
    }
    // NIOSSL takes the expected address from the socket, so it only verifies the chain here.
    configuration.certificateVerification = .noHostnameVerification
    let known = Self.derived.current.flatMap { $0.from === context ? $0.context : nil }
    let chainOnly = try known ?? NIOSSLContext(configuration: configuration)
    Self.derived.update { $0 = (context, chainOnly) }
    self.context = chainOnly
    tunneledAddress = address
  }

  /// Returns the handler for one connection.
  ///
  /// - Throws: If the host is not a valid server name.
  package func makeHandler() throws -> NIOSSLClientHandler {
    guard let address = tunneledAddress else {
      return try NIOSSLClientHandler(context: context, serverHostname: serverName)
    }
    return try ._makeSSLClientHandler(context: context, serverHostname: nil) { leaf, channel in
      channel.eventLoop.makeCompletedFuture {
        let isNamed = leaf._subjectAlternativeNames().contains {
          $0.nameType == .ipAddress && $0.contents.elementsEqual(address.bytes)
        }
        guard isNamed else { throw NIOSSLExtraError.failedToValidateHostname }
      }
    }
  }
}
