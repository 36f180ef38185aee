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
    var configuration = TLSConfiguration.makeClientConfiguration()
    configuration.minimumTLSVersion = .tlsv12
    if let caFile {
      configuration.trustRoots = .certificates(
        try load("certificate authorities", caFile, address) {
          try NIOSSLCertificate.fromPEMFile(caFile)
        })
    }
    switch (certificateFile, keyFile) {
    case (nil, nil): break
    case (let certificateFile?, let keyFile?):
      configuration.certificateChain = try load("client certificate", certificateFile, address) {
        try NIOSSLCertificate.fromPEMFile(certificateFile).map { .certificate($0) }
      }
      configuration.privateKey = try load("client key", keyFile, address) {
        .privateKey(try NIOSSLPrivateKey(file: keyFile, format: .pem))
      }
    default:
      throw RedisError(
        .configuration, address: address.description,
        "TLS needs a client certificate and its key together, or neither")
    }
    do {
      return try NIOSSLContext(configuration: configuration)
    } catch {
      throw RedisError(
        .configuration, address: address.description,
        "TLS cannot be set up (do the client certificate and key belong together?)", cause: error)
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

  private func load<Material>(
    _ what: String, _ file: String, _ address: RedisAddress, _ read: () throws -> Material
  ) throws(RedisError) -> Material {
    do {
      return try read()
    } catch {
      throw RedisError(
        .configuration, address: address.description,
        "cannot read the \(what) from \(file) as PEM", cause: error)
    }
  }
}
