package import Core
import Glibc
package import Logging
package import NIOCore
import NIOPosix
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
    /// The time limit for the SOCKS handshake, and again for connecting to the destination.
    package var timeout = TimeAmount.seconds(15)
    /// The limit on concurrent connections. Further ones are closed immediately.
    package var maximumConnections = 4096

    package init() {}
  }

  package let port: Int
  private let listener: any Channel
  private let logger: Logger

  /// Starts to listen on a free port.
  ///
  /// - Parameter onEvent: Called on an event loop. It must not block.
  package init(
    _ configuration: Configuration = Configuration(), eventLoopGroup: any EventLoopGroup,
    logger: Logger, onEvent: @escaping @Sendable (FilteringProxyEvent) -> Void = { _ in }
  ) async throws {
    let limiter = ConnectionLimiter(limit: configuration.maximumConnections)
    listener = try await ServerBootstrap(group: eventLoopGroup)
      .serverChannelOption(.backlog, value: 1024)
      .childChannelOption(.allowRemoteHalfClosure, value: true)
      .childChannelOption(.tcpOption(.tcp_nodelay), value: 1)
      .childChannelInitializer { channel in
        guard limiter.acquire() else { return channel.close() }
        channel.closeFuture.whenComplete { _ in limiter.release() }
        return channel.eventLoop.makeCompletedFuture {
          let handshake = SOCKSHandshakeHandler(timeout: configuration.timeout) { destination in
            SOCKSConnectHandler(to: destination, configuration, onEvent: onEvent)
          }
          try handshake.install(in: channel.pipeline.syncOperations)
        }
      }
      .bind(host: "127.0.0.1", port: 0).get()
    port = listener.localAddress?.port ?? 0
    self.logger = logger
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
