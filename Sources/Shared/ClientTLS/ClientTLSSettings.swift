import Core
package import NIOSSL

/// Whom a client trusts, and how it identifies itself. Its connections use TLS 1.2 or later.
package struct ClientTLSSettings: Sendable {
  /// Certificates or a private key in PEM form.
  package enum PEM: Sendable {
    case file(String)
    case bytes([UInt8])
  }

  /// A certificate or key that is missing, or is not in PEM form.
  package struct UnreadablePEM: Error {
    /// Names the file, and never its contents.
    package let message: String
    package let cause: any Error
  }

  /// The only CAs to trust; `nil` trusts the system's and `additionalRoots`.
  package var authorities: PEM?
  package var additionalRoots: [NIOSSLAdditionalTrustRoots] = []
  /// The certificate chain, leaf first, and its key, for mutual TLS.
  package var identity: (chain: PEM, key: PEM)?
  /// The ALPN protocols, in order of preference.
  package var applicationProtocols: [String] = []

  package init(authorities: PEM? = nil) { self.authorities = authorities }

  /// Reads the files and creates a context. Loading the system's CAs is slow, so keep the result.
  ///
  /// - Throws: ``UnreadablePEM``, or NIOSSL's error if the key does not match the certificate or
  ///   one of `additionalRoots` is unusable.
  package func makeContext() throws -> NIOSSLContext {
    var configuration = TLSConfiguration.makeClientConfiguration()
    configuration.minimumTLSVersion = .tlsv12
    configuration.applicationProtocols = applicationProtocols
    if let authorities {
      configuration.trustRoots = .certificates(
        try Self.certificates(in: authorities, name: "certificate authorities"))
    } else {
      configuration.additionalTrustRoots = additionalRoots
    }
    if let identity {
      let chain = try Self.certificates(in: identity.chain, name: "client certificate")
      configuration.certificateChain = chain.map { .certificate($0) }
      configuration.privateKey = .privateKey(try Self.key(in: identity.key))
    }
    return try NIOSSLContext(configuration: configuration)
  }

  private static func certificates(in pem: PEM, name: String) throws -> [NIOSSLCertificate] {
    do {
      return try NIOSSLCertificate.fromPEMBytes(contents(of: pem))
    } catch {
      throw unreadable(name, pem, cause: error)
    }
  }

  private static func key(in pem: PEM) throws -> NIOSSLPrivateKey {
    do {
      return try NIOSSLPrivateKey(bytes: contents(of: pem), format: .pem)
    } catch {
      throw unreadable("client key", pem, cause: error)
    }
  }

  private static func contents(of pem: PEM) throws(SmallFile.Failure) -> [UInt8] {
    switch pem {
    case .file(let path): try SmallFile.read(path, limit: 4 << 20)
    case .bytes(let bytes): bytes
    }
  }

  private static func unreadable(_ name: String, _ pem: PEM, cause: any Error) -> UnreadablePEM {
    var source = ""
    if case .file(let path) = pem { source = " from \(path)" }
    return UnreadablePEM(message: "cannot read the \(name)\(source) as PEM", cause: cause)
  }
}
