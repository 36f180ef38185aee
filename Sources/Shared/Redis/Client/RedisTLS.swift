import ClientTLS
import NIOCore
package import NIOSSL

/// The TLS settings for a server. The files are read for each connection attempt, so rotated
/// certificates take effect.
package struct RedisTLS: Sendable, Hashable {
  /// The PEM bundle of trusted CAs; nil for the system's.
  package var caFile: String?
  /// The client's PEM certificate chain, leaf first. It requires ``keyFile``.
  package var certificateFile: String?
  /// The client's PEM private key.
  package var keyFile: String?
  /// The DNS name to verify in the server's certificate; nil for the address's host.
  package var serverName: String?

  package init(
    caFile: String? = nil, certificateFile: String? = nil, keyFile: String? = nil,
    serverName: String? = nil
  ) {
    self.caFile = caFile
    self.certificateFile = certificateFile
    self.keyFile = keyFile
    self.serverName = serverName
  }

  /// Reads the files and creates a TLS context. An error names the file that is invalid.
  package func makeContext(address: RedisAddress) throws(RedisError) -> NIOSSLContext {
    var settings = ClientTLSSettings()
    if let caFile { settings.authorities = .file(caFile) }
    switch (certificateFile, keyFile) {
    case (nil, nil): break
    case (let certificateFile?, let keyFile?):
      settings.identity = (chain: .file(certificateFile), key: .file(keyFile))
    default:
      throw RedisError(
        .configuration, address: address.description,
        "TLS needs a client certificate and its key together, or neither")
    }
    do {
      return try settings.makeContext()
    } catch let error as ClientTLSSettings.UnreadablePEM {
      throw RedisError(
        .configuration, address: address.description, error.message, cause: error.cause)
    } catch {
      throw RedisError(
        .configuration, address: address.description,
        "cannot configure TLS; check that the client certificate matches its key", cause: error)
    }
  }

  /// Returns the name for SNI and verification, or nil to verify the IP address.
  func verifiedName(address: RedisAddress) throws(RedisError) -> String? {
    let isAddress = { (name: String) in (try? SocketAddress(ipAddress: name, port: 0)) != nil }
    if let serverName, serverName != address.host {
      guard !isAddress(serverName) else {
        throw RedisError(
          .configuration, address: address.description,
          "the TLS server name has to be a DNS name: an IP address is verified if it is the host")
      }
      return serverName
    }
    return isAddress(address.host) ? nil : address.host
  }
}
