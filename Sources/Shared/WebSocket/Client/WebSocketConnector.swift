import HTTPClient
import NIOCore
import NIOPosix

/// Opens the TCP connection and performs the TLS and WebSocket handshakes, within one time limit.
enum WebSocketConnector {
  /// Connects to a server. Cancellation ends the attempt.
  static func connect(
    to url: WebSocketURL, _ configuration: WebSocketConfiguration, on eventLoop: any EventLoop
  ) async throws(WebSocketError) -> WebSocketChannel {
    let address = url.description
    if let violation = configuration.violation {
      throw WebSocketError(.configuration, address: address, violation)
    }
    let tls = url.usesTLS ? try tlsClient(for: url, configuration) : nil
    let proxy = tls == nil ? nil : configuration.proxy
    let limit = NIODeadline.now() + TimeAmount(configuration.connectTimeout)
    let ready = eventLoop.makePromise(of: WebSocketChannel.self)
    let bootstrap = ClientBootstrap(group: eventLoop)
      .connectTimeout(TimeAmount(configuration.connectTimeout))
      .channelOption(.socketOption(.so_keepalive), value: 1)
      .channelOption(.tcpOption(.tcp_nodelay), value: 1)
      .channelOption(.writeBufferWaterMark, value: .init(low: 128 << 10, high: 512 << 10))
      .channelInitializer { channel in
        channel.eventLoop.makeCompletedFuture {
          let pipeline = channel.pipeline.syncOperations
          if let proxy {
            try pipeline.addHandler(
              HTTPProxyTunnel(proxy, toHost: url.host, port: url.port, until: limit))
          }
          if let tls { try pipeline.addHandler(tls.makeHandler()) }
          let handshake = WebSocketHandshakeHandler(url: url, configuration: configuration) {
            result in
            ready.completeWith(result.mapError { $0 as any Error })
          }
          try handshake.install(in: pipeline)
        }
      }
    let (host, port) = proxy.map { ($0.host, $0.port) } ?? (url.host, url.port)
    let connecting =
      if let literal = try? SocketAddress(ipAddress: host, port: port) {
        bootstrap.connect(to: literal)
      } else {
        bootstrap.connect(host: host, port: port)
      }
    connecting.whenFailure { ready.fail($0) }
    let deadline = eventLoop.scheduleTask(deadline: limit) {
      ready.fail(
        WebSocketError(
          .timedOut, address: address,
          "no handshake response within \(configuration.connectTimeout)"))
    }
    defer { deadline.cancel() }
    do {
      return try await withTaskCancellationHandler {
        try await ready.futureResult.get()
      } onCancel: {
        // Does nothing if the attempt is over.
        ready.fail(CancellationError())
      }
    } catch {
      connecting.whenSuccess { $0.close(promise: nil) }
      throw WebSocketError(error, url: url)
    }
  }

  private static func tlsClient(
    for url: WebSocketURL, _ configuration: WebSocketConfiguration
  ) throws(WebSocketError) -> TLSClient {
    do {
      return try TLSClient(
        configuration.tls ?? DefaultTrust.context.get(), host: url.host,
        isTunneled: configuration.proxy != nil)
    } catch {
      throw WebSocketError(
        .configuration, address: url.description, "cannot set up TLS", cause: error)
    }
  }
}
