package import HTTPServer
package import Logging
import NIOCore
import NIOPosix
package import ServiceKit
import ServiceLifecycle

/// The HTTPS server to which the API server sends admission requests.
package struct AdmissionServer: Service {
  let socket: ListenSocket
  let tls: HTTPServer.TLSHandlerFactory
  let endpoint: WebhookEndpoint
  let logger: Logger

  package init(
    socket: ListenSocket, tls: @escaping HTTPServer.TLSHandlerFactory, endpoint: WebhookEndpoint,
    logger: Logger
  ) {
    self.socket = socket
    self.tls = tls
    self.endpoint = endpoint
    self.logger = logger
  }

  package func run() async throws {
    let descriptor = try socket.takeDescriptor()
    var limits = HTTPServerLimits()
    // An API server has one connection for each request in flight, and opens them all at once.
    limits.connections = min(1280, OpenFiles.raiseLimit() / 8)
    limits.authentication = .init(anonymousConnections: min(512, limits.connections / 2))
    limits.headBytes = 16 << 10
    // An API server also keeps connections for 90 s that it has opened but not yet needed. It does not
    // retry a request that crosses their closing.
    limits.headTimeout = limits.idleTimeout
    // An API server that closes its side has given up, so the response must count as undelivered.
    limits.allowsHalfClosure = false
    // Only a store call that runs to its end tells for certain which claim there is to release.
    limits.cancelsOnDisconnect = false
    logger.notice("Serving admission", metadata: ["address": "\(socket.address)"])
    try await HTTPServer(
      descriptor: descriptor, limits: limits, tls: tls,
      eventLoopGroup: MultiThreadedEventLoopGroup.singleton, logger: logger,
      respond: endpoint.respond
    ).run()
  }
}
