import Core
import GRPCCore
import GRPCNIOTransportHTTP2Posix
import NIOCore
import NIOSSL

/// The contents of the TLS files for the connection to one etcd server. A change triggers a
/// reconnect.
struct TransportSettings: Sendable, Equatable {
  struct Files: Sendable, Equatable {
    var authority: [UInt8]?
    var certificate: [UInt8]?
    var key: [UInt8]?
  }

  /// Nil for plain TCP.
  let files: Files?

  /// Reads the files that the configuration names.
  init(_ configuration: EtcdConfiguration, for address: EtcdAddress) throws(EtcdError) {
    guard let tls = configuration.tls(for: address) else {
      files = nil
      return
    }
    guard (tls.certificateFile == nil) == (tls.keyFile == nil) else {
      throw EtcdError(
        .configuration, "TLS needs a client certificate and its key together, or neither")
    }
    files = Files(
      authority: try Self.read("certificate authorities", tls.authorityFile),
      certificate: try Self.read("client certificate", tls.certificateFile),
      key: try Self.read("client key", tls.keyFile))
  }

  private static func read(
    _ contents: String, _ path: String?
  ) throws(EtcdError) -> [UInt8]? {
    guard let path else { return nil }
    do {
      return try SmallFile.read(path, limit: 4 << 20)
    } catch {
      throw EtcdError(.configuration, "cannot read the \(contents) from \(path)")
    }
  }

  private static func target(_ address: EtcdAddress) -> any ResolvableTarget {
    switch try? NIOCore.SocketAddress(ipAddress: address.host, port: 0) {
    case .v4: .ipv4(address: address.host, port: address.port)
    case .v6: .ipv6(address: address.host, port: address.port)
    default: .dns(host: address.host, port: address.port)
    }
  }

  /// Creates a transport, which connects when it is run.
  func transport(
    _ configuration: EtcdConfiguration, to address: EtcdAddress, on eventLoop: any EventLoop,
    resolver: RefreshingResolver
  ) throws(EtcdError) -> HTTP2ClientTransport.Posix {
    let delays = configuration.reconnectDelays
    let settings = HTTP2ClientTransport.Posix.Config.defaults { settings in
      settings.backoff = .init(
        initial: delays.lowerBound, max: delays.upperBound, multiplier: 2, jitter: 0.2)
      settings.connection.maxIdleTime = nil
      settings.connection.keepalive = .init(
        time: configuration.keepaliveInterval, timeout: configuration.keepaliveTimeout,
        allowWithoutCalls: false)
      settings.channelDebuggingCallbacks.onCreateTCPConnection = { channel in
        channel.eventLoop.makeCompletedFuture {
          let pipeline = channel.pipeline.syncOperations
          let tls = try? pipeline.handler(type: NIOSSLClientHandler.self)
          try pipeline.addHandler(PingResponder(), position: tls.map { .after($0) } ?? .first)
        }
      }
    }
    var resolvers = NameResolverRegistry.defaults
    resolvers.removeFactory(ofType: NameResolvers.DNS.self)
    resolvers.registerFactory(resolver)
    do {
      return try HTTP2ClientTransport.Posix(
        target: Self.target(address), transportSecurity: security, config: settings,
        resolverRegistry: resolvers, eventLoopGroup: eventLoop)
    } catch {
      let paths = configuration.tls(for: address).map {
        [$0.authorityFile, $0.certificateFile, $0.keyFile].compactMap(\.self)
      }
      throw EtcdError(
        .configuration,
        "TLS cannot be set up with \(paths?.joined(separator: ", ") ?? "the system's trust roots")"
          + " as PEM (does the key match the client certificate?): \(error)")
    }
  }

  private var security: HTTP2ClientTransport.Posix.TransportSecurity {
    guard let files else { return .plaintext }
    return .tls { tls in
      if let authority = files.authority {
        tls.trustRoots = .certificates([.bytes(authority, format: .pem)])
      }
      if let certificate = files.certificate, let key = files.key {
        tls.certificateChain = [.bytes(certificate, format: .pem)]
        tls.privateKey = .bytes(key, format: .pem)
      }
    }
  }
}
