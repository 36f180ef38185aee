package import Coordination
package import Core
import CoreMetrics
package import HTTPServer
import Kubernetes
package import Logging
import NIOCore
import NIOHTTP1
import NIOPosix
package import ServiceKit
import ServiceLifecycle

/// The webhook's HTTPS server for the store API, through which sidecars use the Lease stores
/// without any rights of their own.
package struct StoreAPIServer: Service {
  /// The connections to the API server that token reviews need.
  package static let reviewConnections = 3 * PodAuthenticator.Limits().reviews
  /// A sidecar keeps one connection, and a second one for its witness or its wait queue.
  private static let connectionsPerPod = 16
  /// How long a request's body may take after the client has authenticated.
  private static let bodyTimeout = TimeAmount.seconds(5)

  private let socket: ListenSocket
  private let tls: HTTPServer.TLSHandlerFactory
  private let handler: StoreAPIHandler
  private let logger: Logger

  /// - Parameters:
  ///   - tokens: Its reviews are cached.
  ///   - share: Divides the store between namespaces. Renewals go first in each.
  package init(
    socket: ListenSocket, tls: @escaping HTTPServer.TLSHandlerFactory, endpoint: StoreEndpoint,
    notices: any NoticeReader, tokens: any TokenAuthority, share: FairShare, time: any TimeSource,
    logger: Logger
  ) {
    self.socket = socket
    self.tls = tls
    self.logger = logger
    handler = StoreAPIHandler(
      endpoint: endpoint, notices: notices, tokens: tokens, share: share, time: time)
  }

  /// Serves until graceful shutdown or cancellation. Call it only once.
  ///
  /// - Throws: As `HTTPServer.run()` does, or `FatalError` on a second call.
  package func run() async throws {
    let descriptor = try socket.takeDescriptor()
    var limits = HTTPServerLimits()
    // The chart's memory limit must cover these: each takes 33 KB, and its request's body.
    limits.connections = min(4608, OpenFiles.raiseLimit() / 2)
    limits.authentication = .init(
      anonymousConnections: min(512, limits.connections / 2),
      connectionsPerClient: Self.connectionsPerPod)
    limits.headBytes = 16 << 10
    limits.headTimeout = .seconds(5)
    limits.idleTimeout = TimeAmount(StoreRequest.idleTimeout)
    limits.bufferedBytes = StoreRequest.maximumBytes
    limits.allowsHalfClosure = false
    logger.notice("Serving the store API", metadata: ["address": "\(socket.address)"])
    try await HTTPServer(
      descriptor: descriptor, limits: limits, tls: tls,
      eventLoopGroup: MultiThreadedEventLoopGroup.singleton, logger: logger, respond: handle
    ).run()
  }

  private func handle(_ exchange: HTTPExchange) async throws {
    let head = exchange.request
    let operation = head.method == .POST ? StoreOperation(path: head.uri) : nil
    do {
      guard let operation else {
        throw StoreAPIError(.invalid, "only POST to an operation under /v1/ is served here")
      }
      try await perform(operation, exchange)
    } catch let error as StoreAPIError {
      try await refuse(operation, error, exchange)
    }
  }

  private func perform(_ operation: StoreOperation, _ exchange: HTTPExchange) async throws {
    let start = handler.time.now
    let header = exchange.request.headers.first(name: "authorization") ?? ""
    let token = header.hasPrefix("Bearer ") ? String(header.dropFirst("Bearer ".count)) : ""
    // The body of an unknown client is never read.
    let pod = try await handler.authenticate(
      token, for: operation, from: exchange.channel.remoteAddress?.ipAddress ?? ""
    ) { namespace in
      // A flood from the same address must not evict the connection during the review.
      try? exchange.authenticate(client: token, tenant: namespace)
    }
    try exchange.authenticate(client: pod.reference.uid, tenant: pod.reference.namespace)
    let bodyDeadline = NIODeadline.now() + Self.bodyTimeout
    var body: [UInt8] = []
    while let chunk = try await exchange.nextBodyChunk(deadline: bodyDeadline) {
      guard body.count + chunk.readableBytes <= StoreRequest.maximumBytes else {
        throw StoreAPIError(.invalid, "the body exceeds \(StoreRequest.maximumBytes) bytes")
      }
      body += chunk.readableBytesView
    }
    let reply = try await handler.respond(to: operation, body, from: pod, start: start)
    Self.count(operation, outcome: "ok")
    switch reply {
    case .body(let response): try await Self.send(.ok, response, exchange)
    case .wakeups(let watch):
      try exchange.begin(HTTPServerResponseHead(.ok), length: nil)
      try await handler.follow(watch) { try await exchange.write(ByteBuffer(string: $0)) }
      try await exchange.finish()
    }
  }

  private func refuse(
    _ operation: StoreOperation?, _ error: StoreAPIError, _ exchange: HTTPExchange
  ) async throws {
    Self.count(operation, outcome: error.kind.rawValue)
    if operation == nil || error.kind == .unauthenticated { exchange.closeAfterResponse() }
    // The sidecar logs the reason. Logging it here by default would let any client flood the log.
    logger.debug("store API request failed", metadata: ["reason": "\(error.message)"])
    try await Self.send(error.status, StoreResponse(message: error.message), exchange)
  }

  private static func send(
    _ status: HTTPResponseStatus, _ response: StoreResponse, _ exchange: HTTPExchange
  ) async throws {
    var head = HTTPServerResponseHead(status)
    head.add("content-type", "application/json")
    if status == .tooManyRequests { head.add("retry-after", "1") }
    try await exchange.respond(head, ByteBuffer(bytes: response.encoded()))
  }

  private static func count(_ operation: StoreOperation?, outcome: String) {
    let dimensions = [("operation", operation?.rawValue ?? "unknown"), ("outcome", outcome)]
    Counter(label: "store_api_requests_total", dimensions: dimensions).increment()
  }
}
