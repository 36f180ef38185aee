import HTTPServer
package import Logging
package import NIOCore
import NIOHTTP1
import NIOPosix
import ServiceLifecycle

/// Serves probes, metrics and other short responses through an `HTTPServer`, with tight limits.
///
/// The initializer binds the address, so a port conflict is reported before anything runs. On
/// graceful shutdown the server finishes the requests in flight and closes idle connections.
package final class MonitorServer: Service, CustomStringConvertible {
  /// Returns the response to a request. It runs on the global executor, and is cancelled when the
  /// connection closes.
  package typealias Responder = @Sendable (MonitorRequest) async -> MonitorResponse

  /// The resources that clients may use.
  package struct Limits: Sendable {
    /// The maximum number of open connections. A further one evicts an idle or stalled connection,
    /// so that silent clients cannot lock out probes. If all are busy, it is closed at once.
    package var connections = 64
    /// The time to complete a request head; for the first, this includes the TLS handshake.
    package var headTimeout: TimeAmount = .seconds(10)
    /// The time from one response to the next request.
    package var idleTimeout: TimeAmount = .seconds(60)
    package var bodyTimeout: TimeAmount = .seconds(10)
    /// The time from the end of a request until its response is written.
    package var responseTimeout: TimeAmount = .seconds(30)
    package var headerBytes = 16 * 1024
    package var bodyBytes = 4 * 1024

    package init() {}
  }

  /// Makes the TLS handler of one connection. The `TLS` module provides one.
  package typealias TLSHandlerFactory = @Sendable () -> any ChannelHandler

  /// The bound address, with port 0 replaced by the port that the kernel chose.
  package var address: ListenAddress { socket.address }

  private let name: String
  private let socket: ListenSocket
  private let tls: TLSHandlerFactory?
  private let limits: Limits
  private let group: any EventLoopGroup
  private let logger: Logger
  private let respond: Responder

  /// Binds the address.
  ///
  /// - Parameters:
  ///   - name: The server's name in logs, such as "probes".
  ///   - address: Where to listen.
  ///   - option: The command-line option that sets the address, for error messages.
  ///   - tls: Terminates TLS on each connection; `nil` serves plain HTTP.
  ///   - limits: The limits for clients.
  ///   - eventLoopGroup: Runs the connections.
  ///   - logger: Receives the address and connection failures.
  ///   - respond: Handles each request.
  package init(
    name: String, address: ListenAddress, option: String? = nil, tls: TLSHandlerFactory? = nil,
    limits: Limits = Limits(),
    eventLoopGroup: any EventLoopGroup = MultiThreadedEventLoopGroup.singleton, logger: Logger,
    respond: @escaping Responder
  ) throws(FatalError) {
    self.name = name
    self.limits = limits
    self.group = eventLoopGroup
    self.logger = logger
    self.respond = respond
    self.tls = tls
    self.socket = try ListenSocket(address, option: option)
  }

  package var description: String { "\(name) server" }

  /// Serves until graceful shutdown or cancellation. Call it only once.
  ///
  /// - Throws: As `HTTPServer.run()` does, or `FatalError` on a second call.
  package func run() async throws {
    let descriptor = try socket.takeDescriptor()
    defer { socket.removeFile() }
    var serverLimits = HTTPServerLimits()
    serverLimits.connections = limits.connections
    // Stalled clients are evicted at once, so that they cannot lock out a probe.
    serverLimits.evictionTime = .zero
    serverLimits.headBytes = limits.headerBytes
    serverLimits.headTimeout = limits.headTimeout
    serverLimits.idleTimeout = limits.idleTimeout
    // Hand-written probes often omit the header.
    serverLimits.requiresHostHeader = false
    let server = HTTPServer(
      descriptor: descriptor, limits: serverLimits, tls: tls, eventLoopGroup: group, logger: logger,
      respond: handle)
    logger.info(
      "Listening", metadata: ["server": "\(name)", "address": "\(address)", "tls": "\(tls != nil)"])
    try await server.run()
  }

  private func handle(_ exchange: HTTPExchange) async throws {
    let channel = exchange.channel
    var timer = channel.close(after: limits.bodyTimeout)
    defer { timer.cancel() }
    var bodyBytes = 0
    while let chunk = try await exchange.nextBodyChunk() {
      bodyBytes += chunk.readableBytes
      guard bodyBytes <= limits.bodyBytes else {
        exchange.closeAfterResponse()
        return try await send(.text("the body is too large", status: .payloadTooLarge), exchange)
      }
    }
    timer.cancel()
    timer = channel.close(after: limits.responseTimeout)
    let head = exchange.request
    let request = MonitorRequest(
      method: head.method, uri: head.uri, headers: head.headers,
      isLocal: channel.remoteAddress?.isLocal == true)
    // Encoding metrics must not hold up the other connections of the event loop.
    let response = await withTaskGroup(of: MonitorResponse.self) { [respond] group in
      group.addTask(executorPreference: globalConcurrentExecutor) { await respond(request) }
      return await group.next()
    }
    if let response { try await send(response, exchange) }
  }

  private func send(_ response: MonitorResponse, _ exchange: HTTPExchange) async throws {
    var head = HTTPServerResponseHead(response.status)
    for (name, value) in response.headers { head.add(name: name, value) }
    try await exchange.respond(head, ByteBuffer(bytes: response.body))
  }
}

extension Channel {
  fileprivate func close(after delay: TimeAmount) -> Scheduled<Void> {
    eventLoop.scheduleTask(in: delay) { self.close(promise: nil) }
  }
}

extension SocketAddress {
  /// Not all of 127.0.0.0/8 counts: a service mesh forwards remote traffic from other addresses in
  /// that range (Istio uses 127.0.0.6).
  fileprivate var isLocal: Bool {
    switch self {
    case .unixDomainSocket: true
    default: ["127.0.0.1", "::1", "::ffff:127.0.0.1"].contains(ipAddress)
    }
  }
}
