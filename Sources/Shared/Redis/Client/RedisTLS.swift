import NIOCore
package import NIOSSL

/// Files and names for TLS. The files are read again at each connection attempt, so that
/// replaced certificates are picked up.
package struct RedisTLS: Sendable, Hashable {
  /// PEM: who may sign the server's certificate; nil for the system's authorities.
  package var authorityFile: String?
  /// PEM: the client's certificate chain, leaf first. Needs a key.
  package var certificateFile: String?
  /// PEM: the client's private key.
  package var keyFile: String?
  /// The DNS name that the server's certificate has to bear, if not the address's host.
  package var serverName: String?

  package init(
    authorityFile: String? = nil, certificateFile: String? = nil, keyFile: String? = nil,
    serverName: String? = nil
  ) {
    self.authorityFile = authorityFile
    self.certificateFile = certificateFile
    self.keyFile = keyFile
    self.serverName = serverName
  }

  /// Reads the files and prepares a TLS context; throws a ``RedisError`` that names the file.
  package func makeContext(address: RedisAddress) throws(RedisError) -> NIOSSLContext {
    var configuration = TLSConfiguration.makeClientConfiguration()
    configuration.minimumTLSVersion = .tlsv12
    if let authorityFile {
      configuration.trustRoots = .certificates(
        try load("certificate authorities", authorityFile, address) {
          try NIOSSLCertificate.fromPEMFile(authorityFile)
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

  /// The name to ask for and to verify; nil to verify the IP address that was connected to.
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
