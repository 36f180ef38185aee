package import Core
import Glibc
package import Logging
package import NIOCore
import NIOPosix
import ServiceKit
import ServiceLifecycle
import Synchronization

/// The SOCKS 5 proxy on 127.0.0.1 that carries all browser traffic. It prevents SSRF by connecting
/// to public addresses only.
///
/// It resolves names itself and connects to the addresses that it checked, which defeats DNS
/// rebinding. It does not authenticate clients.
package final class FilteringProxy: Service {
  package struct Configuration: Sendable {
    /// The resolver, and the rules for allowed addresses.
    package var lookup = GuardedResolver()
    /// The same for connections to the proxy of a browser context.
    package var contextProxyLookup = GuardedResolver()
    /// The time limit for the SOCKS handshake, and again for connecting to the destination.
    package var timeout = TimeAmount.seconds(15)
    /// The limit on concurrent connections. Further ones are closed immediately.
    package var maximumConnections = 4096

    package init() {}
  }

  package let port: Int
  private let listener: any Channel
  private let configuration: Configuration
  private let limiter: ConnectionLimiter
  private let eventLoopGroup: any EventLoopGroup
  private let onEvent: @Sendable (FilteringProxyEvent) -> Void
  private let logger: Logger

  /// Starts to listen on a free port.
  ///
  /// - Parameter onEvent: Called on an event loop. It must not block.
  /// - Throws: NIO's error if no port of 127.0.0.1 can be bound.
  package init(
    _ configuration: Configuration = Configuration(), eventLoopGroup: any EventLoopGroup,
    logger: Logger, onEvent: @escaping @Sendable (FilteringProxyEvent) -> Void = { _ in }
  ) async throws {
    let limiter = ConnectionLimiter(limit: configuration.maximumConnections)
    let bootstrap = Self.bootstrap(eventLoopGroup, limiter) { channel in
      let handshake = SOCKSHandshakeHandler(timeout: configuration.timeout) { destination in
        ConnectHandler(to: destination, configuration, sendsReply: true, onEvent: onEvent)
      }
      try handshake.install(in: channel.pipeline.syncOperations)
    }
    listener = try await bootstrap.bind(host: "127.0.0.1", port: 0).get()
    port = listener.localAddress?.port ?? 0
    self.configuration = configuration
    self.limiter = limiter
    self.eventLoopGroup = eventLoopGroup
    self.onEvent = onEvent
    self.logger = logger
  }

  private static func bootstrap(
    _ group: any EventLoopGroup, _ limiter: ConnectionLimiter,
    addHandlers: @escaping @Sendable (any Channel) throws -> Void
  ) -> ServerBootstrap {
    ServerBootstrap(group: group)
      .serverChannelOption(.backlog, value: 1024)
      .childChannelOption(.allowRemoteHalfClosure, value: true)
      .childChannelOption(.tcpOption(.tcp_nodelay), value: 1)
      .childChannelInitializer { channel in
        guard limiter.acquire() else { return channel.close() }
        channel.closeFuture.whenComplete { _ in limiter.release() }
        return channel.eventLoop.makeCompletedFuture { try addHandlers(channel) }
      }
  }

  /// Opens a port of 127.0.0.1 that forwards TCP connections to the proxy of a browser context.
  ///
  /// The destination is resolved and checked for each connection. The caller closes the listener.
  ///
  /// - Throws: If the destination is a blocked IP address, or no port can be opened.
  func forward(to destination: SOCKSDestination) throws -> ForwardedPort {
    var forwarding = configuration
    forwarding.lookup = configuration.contextProxyLookup
    if case .address(let address) = destination.host {
      _ = try forwarding.lookup.allowedAddresses(among: [address])
    }
    let socket = try ListenSocket(.tcp(host: "127.0.0.1", port: 0), option: nil)
    let descriptor = try socket.takeDescriptor()
    let bootstrap = Self.bootstrap(eventLoopGroup, limiter) { [forwarding, onEvent] channel in
      try channel.pipeline.syncOperations.addHandler(
        ConnectHandler(to: destination, forwarding, sendsReply: false, onEvent: onEvent))
    }
    return ForwardedPort(
      number: socket.address.port ?? 0, listener: bootstrap.withBoundSocket(descriptor))
  }

  /// Serves until cancellation or graceful shutdown. Open connections continue until a peer closes
  /// them.
  package func run() async throws {
    logger.debug("Filtering proxy listening", metadata: ["port": "\(port)"])
    let listener = listener
    await withTaskCancellationOrGracefulShutdownHandler {
      _ = try? await listener.closeFuture.get()
    } onCancelOrGracefulShutdown: {
      listener.close(promise: nil)
    }
  }
}

/// A port of 127.0.0.1 whose connections are forwarded to one destination.
struct ForwardedPort: Sendable {
  let number: Int
  let listener: EventLoopFuture<any Channel>
}

/// The outcome of a `CONNECT` request, for logs and metrics. A destination is the `host:port` that
/// the client requested.
package enum FilteringProxyEvent: Sendable, Hashable {
  case connected(_ destination: String)
  /// The SSRF rules do not allow the destination.
  case refused(_ destination: String, reason: String)
  case failed(_ destination: String, reason: String)
}

/// Limits the number of concurrent connections.
private final class ConnectionLimiter: Sendable {
  private let limit: Int
  private let count = Atomic(0)

  init(limit: Int) { self.limit = limit }

  /// Returns false at the limit. Otherwise the caller must call `release()`.
  func acquire() -> Bool {
    if count.add(1, ordering: .relaxed).newValue <= limit { return true }
    release()
    return false
  }

  func release() { count.subtract(1, ordering: .relaxed) }
}
