import HTTPServer
import Logging
import NIOCore
import NIOHTTP1
import NIOPosix
import ServiceKit
import ServiceLifecycle

/// Serves a sidecar's probes and metrics, with the limits of a `MonitorServer`. Unlike that, it
/// responds on the ``SidecarThread``, because every response is short.
struct ProbeServer: Service {
  private static let monitor = MonitorServer.Limits()

  let socket: ListenSocket
  let routes: MonitorRoutes
  let logger: Logger
  var restartWatch: RestartWatch?

  /// Serves until graceful shutdown or cancellation. Call it only once.
  func run() async throws {
    let descriptor = try socket.takeDescriptor()
    defer { socket.removeFile() }
    var limits = HTTPServerLimits()
    limits.connections = Self.monitor.connections
    limits.headBytes = Self.monitor.headerBytes
    limits.headTimeout = Self.monitor.headTimeout
    limits.idleTimeout = Self.monitor.idleTimeout
    limits.bufferedBytes = Self.monitor.headerBytes
    // Stalled clients are evicted at once, so that they cannot lock out a probe.
    limits.evictionTime = .zero
    limits.requiresHostHeader = false
    logger.info("Listening", metadata: ["server": "probes", "address": "\(socket.address)"])
    try await HTTPServer(
      descriptor: descriptor, limits: limits, eventLoopGroup: SidecarThread.eventLoopGroup,
      logger: logger, respond: handle
    ).run()
  }

  private func handle(_ exchange: HTTPExchange) async throws {
    let request = MonitorRequest(method: exchange.request.method, uri: exchange.request.uri)
    restartWatch?.didReceive(
      uri: exchange.request.uri, userAgent: exchange.request.headers.first(name: "user-agent"))
    // No route reads a body.
    let body = try await exchange.nextBodyChunk(deadline: .now() + Self.monitor.bodyTimeout)
    if body != nil { exchange.closeAfterResponse() }
    let response = await routes.respond(to: request)
    var head = HTTPServerResponseHead(response.status)
    for (name, value) in response.headers { head.add(name: name, value) }
    try await exchange.respond(head, ByteBuffer(bytes: response.body))
  }
}
