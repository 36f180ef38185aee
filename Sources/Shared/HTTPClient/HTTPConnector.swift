import ClientTLS
import NIOCore
import NIOHTTP1
import NIOPosix
import NIOSSL

/// Opens the connections of an HTTP client's pool: TCP, an optional proxy tunnel, then optional
/// TLS.
struct HTTPConnector: Sendable {
  let configuration: HTTPUpstreamConfiguration
  let context: NIOSSLContext?
  private let tls: TLSClient?

  init(_ configuration: HTTPUpstreamConfiguration) throws(HTTPUpstreamError) {
    self.configuration = configuration
    let origin = configuration.origin
    context = origin.usesTLS ? try Self.makeContext(configuration) : nil
    do {
      tls = try context.map {
        try TLSClient($0, host: origin.host, isTunneled: configuration.proxy != nil)
      }
    } catch {
      throw HTTPUpstreamError(
        .configuration, origin, "cannot set up TLS", mayHaveBeenProcessed: false, cause: error)
    }
  }

  private static func makeContext(
    _ configuration: HTTPUpstreamConfiguration
  ) throws(HTTPUpstreamError) -> NIOSSLContext {
    if let shared = configuration.tlsContext { return shared }
    var tls = DefaultTrust.settings
    if let bytes = configuration.caCertificates { tls.authorities = .bytes(bytes) }
    if let file = configuration.caFile { tls.authorities = .file(file) }
    if let identity = configuration.identity {
      tls.identity = (chain: .bytes(identity.certificates), key: .bytes(identity.key))
    }
    let usesDefaultTrust = tls.authorities == nil
    let origin = configuration.origin
    do {
      if usesDefaultTrust, configuration.identity == nil { return try DefaultTrust.context.get() }
      return try tls.makeContext()
    } catch let error as ClientTLSSettings.UnreadablePEM {
      throw HTTPUpstreamError(
        .configuration, origin, error.message, mayHaveBeenProcessed: false, cause: error.cause)
    } catch {
      var source = configuration.caFile ?? DefaultTrust.name
      if configuration.identity != nil {
        source = "the client's identity" + (usesDefaultTrust ? " or \(source)" : "")
      }
      throw HTTPUpstreamError(
        .configuration, origin, "cannot use the certificates of \(source)",
        mayHaveBeenProcessed: false,
        cause: error)
    }
  }

  /// Opens a connection, which reports to `pool` when it is ready or has failed.
  func open(for pool: ConnectionPool) {
    let configuration = configuration
    let tls = tls
    let proxy = tls == nil ? nil : configuration.proxy
    let deadline = pool.eventLoop.now + TimeAmount(configuration.connectTimeout)
    let bootstrap = ClientBootstrap(group: pool.eventLoop)
      .connectTimeout(TimeAmount(configuration.connectTimeout))
      .channelOption(.socketOption(.so_keepalive), value: 1)
      .channelOption(.writeBufferWaterMark, value: .init(low: 64 << 10, high: 256 << 10))
      // The TLS handshake needs automatic reads; they are turned off when it completes.
      .channelOption(.autoRead, value: tls != nil)
      // Keeps the socket open after the server's FIN, so that its send queue can be inspected.
      .channelOption(.allowRemoteHalfClosure, value: true)
      .channelInitializer { channel in
        channel.eventLoop.makeCompletedFuture {
          let pipeline = channel.pipeline.syncOperations
          let socket = SocketProgressHandler(isBelowTLS: tls != nil)
          try pipeline.addHandler(socket)
          let origin = configuration.origin
          if let proxy {
            try pipeline.addHandler(
              HTTPProxyTunnel(
                proxy, toHost: configuration.address ?? origin.host, port: origin.port,
                until: deadline))
          }
          if let tls { try pipeline.addHandler(tls.makeHandler()) }
          let responseProgress = ResponseProgressHandler(socket)
          try pipeline.addHandler(responseProgress)
          var limits = NIOHTTPDecoderLimitConfiguration()
          limits.maxHeaderFieldSize = configuration.maximumHeadBytes
          limits.maxHeaderListSize = configuration.maximumHeadBytes
          let decoder = HTTPResponseDecoder(
            leftOverBytesStrategy: .dropBytes, informationalResponseStrategy: .drop,
            limitConfiguration: limits)
          try pipeline.addHandler(ByteToMessageHandler(decoder))
          try pipeline.addHandler(
            ClientConnection(
              pool: pool, socket: socket, responseProgress: responseProgress, decoder: decoder,
              output: pipeline.context(handler: responseProgress)))
        }
      }
    let (host, port) =
      proxy.map { ($0.host, $0.port) }
      ?? (configuration.address ?? configuration.origin.host, configuration.origin.port)
    let connecting =
      if let path = configuration.unixSocketPath {
        bootstrap.connect(unixDomainSocketPath: path)
      } else if let address = try? SocketAddress(ipAddress: host, port: port) {
        bootstrap.connect(to: address)
      } else {
        bootstrap.connect(host: host, port: port)
      }
    connecting.whenFailure { pool.connectFailed($0) }
  }
}
