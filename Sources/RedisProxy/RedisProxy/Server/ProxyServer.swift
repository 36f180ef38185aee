import Logging
import NIOCore
import NIOPosix
import NIOSSL
import Prometheus
import RedisTopology
import RedisUpstream
import ServiceKit
import ServiceLifecycle
import TLS

/// Accepts clients and distributes them over one ``ProxyWorker`` per event loop.
///
/// A graceful shutdown stops accepting and closes each client after its last reply. Cancellation
/// closes all clients immediately.
final class ProxyServer: Service, CustomStringConvertible {
  /// The bound address, with the actual port if port 0 was requested.
  let address: SocketAddress
  private let workers: [NIOLoopBound<ProxyWorker>]
  private let registry: ClientRegistry
  private let channel: any Channel
  private let group: MultiThreadedEventLoopGroup
  private let logger: Logger

  /// Binds the address and starts to connect to the servers.
  ///
  /// - Parameter certificates: Nil to serve clients without TLS.
  init(options: ProxyOptions, certificates: ServingCertificates?, logger: Logger) async throws {
    let group = MultiThreadedEventLoopGroup(numberOfThreads: options.eventLoops)
    let registry = ClientRegistry(limit: options.maximumConnections)
    var workers: [NIOLoopBound<ProxyWorker>] = []
    for eventLoop in group.makeIterator() {
      let started: EventLoopFuture<NIOLoopBound<ProxyWorker>> = eventLoop.submit {
        let worker = ProxyWorker(
          eventLoop: eventLoop, options: options, registry: registry, logger: logger)
        worker.start()
        return NIOLoopBound(worker, eventLoop: eventLoop)
      }
      workers.append(try await started.get())
    }
    self.group = group
    self.registry = registry
    self.workers = workers
    self.logger = logger
    var tls: NIOSSLContext?
    if let certificates {
      let configuration = try certificates.serverConfiguration(
        clientCAFile: options.clientCAFile, applicationProtocols: [])
      tls = try ServingCertificates.makeContext(configuration, server: "proxy")
    }
    var bootstrap = Self.bootstrap(group, workers, tls)
    if case .tcp = options.address {
      // The same as Redis's `tcp-keepalive 300`, so that dead clients are eventually closed.
      bootstrap = bootstrap.childChannelOption(.tcpOption(.keepaliveIdle), value: 300)
        .childChannelOption(.tcpOption(.keepaliveInterval), value: 100)
        .childChannelOption(.tcpOption(.keepaliveCount), value: 3)
    }
    do {
      switch options.address {
      case .tcp(let host, let port):
        channel = try await bootstrap.bind(host: host.isEmpty ? "::" : host, port: port).get()
      case .unix(let path):
        channel = try await bootstrap.bind(
          unixDomainSocketPath: path, cleanupExistingSocketFile: true
        ).get()
      case .abstract(let name):
        channel = try await bootstrap.bind(unixDomainSocketPath: "\0" + name).get()
      }
    } catch {
      throw FatalError(
        "cannot listen on \(options.address) (\(UpstreamFailure.describe(error))): "
          + "choose another address with --address",
        code: .addressUnavailable)
    }
    guard let address = channel.localAddress else {
      throw FatalError("the listening socket has no address", code: .addressUnavailable)
    }
    self.address = address
  }

  var description: String { "proxy" }

  /// Serves until all clients have finished after a graceful shutdown, or until cancellation.
  func run() async throws {
    logger.notice("Serving", metadata: ["address": "\(address.text)"])
    await withTaskCancellationHandler {
      await withGracefulShutdownHandler {
        try? await channel.closeFuture.get()
        await waitForClients()
      } onGracefulShutdown: {
        self.channel.close(promise: nil)
        self.onEachWorker { $0.drain() }
      }
    } onCancel: {
      self.channel.close(promise: nil)
      self.onEachWorker { $0.close() }
    }
    onEachWorker { $0.close() }
    try? await group.shutdownGracefully()
  }

  /// Ready while every event loop can serve a new client.
  var readinessCheck: HealthCheck {
    HealthCheck("primary") { [self] in
      for worker in workers {
        let health = try? await worker.eventLoop.submit { worker.value.monitor.health }.get()
        if health != .healthy { return health ?? .unhealthy("shutting down") }
      }
      return .healthy
    }
  }

  /// Returns the metrics, summed over all workers.
  func metricFamilies() async -> [MetricFamily] {
    var total: MetricsReport?
    for worker in workers {
      var report = try? await worker.eventLoop.submit { MetricsReport(worker.value) }.get()
      if let total { report?.add(total) }
      total = report ?? total
    }
    return total?.families ?? []
  }

  private func waitForClients() async {
    while registry.clientCount > 0, !Task.isCancelled {
      // Polling is enough here, and avoids a signal across event loops.
      try? await Task.sleep(for: .milliseconds(20))
    }
  }

  private func onEachWorker(_ body: @escaping @Sendable (ProxyWorker) -> Void) {
    for worker in workers { worker.eventLoop.execute { body(worker.value) } }
  }

  private static func bootstrap(
    _ group: MultiThreadedEventLoopGroup, _ workers: [NIOLoopBound<ProxyWorker>],
    _ tls: NIOSSLContext?
  ) -> ServerBootstrap {
    let byEventLoop = Dictionary(
      uniqueKeysWithValues: workers.map { (ObjectIdentifier($0.eventLoop), $0) })
    return ServerBootstrap(group: group)
      .serverChannelOption(.backlog, value: 4096)
      .serverChannelOption(.socketOption(.so_reuseaddr), value: 1)
      .childChannelOption(.allowRemoteHalfClosure, value: true)
      .childChannelOption(.socketOption(.so_keepalive), value: 1)
      // Each client retains its last receive buffer, so start small.
      .childChannelOption(
        .recvAllocator,
        value: AdaptiveRecvByteBufferAllocator(minimum: 64, initial: 256, maximum: 64 << 10)
      )
      .childChannelOption(.writeBufferWaterMark, value: .init(low: 256 << 10, high: 1 << 20))
      .childChannelInitializer { channel in
        channel.eventLoop.makeCompletedFuture {
          guard let worker = byEventLoop[ObjectIdentifier(channel.eventLoop)]?.value else { return }
          if let tls {
            try channel.pipeline.syncOperations.addHandler(NIOSSLServerHandler(context: tls))
          }
          try channel.pipeline.syncOperations.addHandler(
            ClientHandler(worker: worker, id: worker.registry.nextID()))
        }
      }
  }
}
