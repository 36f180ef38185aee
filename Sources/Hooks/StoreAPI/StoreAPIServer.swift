import Coordination
package import Core
import CoreMetrics
package import HTTPServer
import Kubernetes
package import Logging
import NIOCore
import NIOHTTP1
import NIOPosix
import PodContract
package import ServiceKit
import ServiceLifecycle

/// The webhook's HTTPS server for the store API, through which sidecars use the Lease stores
/// without any rights of their own.
package struct StoreAPIServer: Service {
  /// The connections to the API server that token reviews need.
  package static let reviewConnections = 3 * PodAuthenticator.Limits().reviews
  /// A sidecar keeps one connection, and a second one while it is next in a wait queue.
  private static let connectionsPerPod = 16
  /// How long a request's body may take after the client has authenticated.
  private static let bodyTimeout = TimeAmount.seconds(5)

  private let socket: ListenSocket
  private let tls: HTTPServer.TLSHandlerFactory
  private let tokens: any TokenAuthority
  private let authenticator: PodAuthenticator
  private let endpoint: StoreEndpoint
  private let time: any TimeSource
  private let logger: Logger
  private let rateLimit: PodRateLimit
  private let share: FairShare

  /// - Parameters:
  ///   - tokens: Its reviews are cached.
  ///   - share: Divides the store between namespaces. Renewals go first in each.
  package init(
    socket: ListenSocket, tls: @escaping HTTPServer.TLSHandlerFactory, endpoint: StoreEndpoint,
    tokens: any TokenAuthority, share: FairShare, time: any TimeSource, logger: Logger
  ) {
    self.socket = socket
    self.tls = tls
    self.endpoint = endpoint
    self.time = time
    self.logger = logger
    self.tokens = tokens
    self.share = share
    rateLimit = PodRateLimit(time: time)
    authenticator = PodAuthenticator(
      time: time, namespace: { tokens.namespace(of: $0) }, review: { try await tokens.review($0) })
  }

  /// Serves until graceful shutdown or cancellation. Call it only once.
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
    } catch let error as StoreError {
      try await refuse(operation, StoreAPIError(error), exchange)
    } catch let error as FairShare.Throttled {
      try await refuse(operation, StoreAPIError(.throttled, error.description), exchange)
    }
  }

  private func perform(_ operation: StoreOperation, _ exchange: HTTPExchange) async throws {
    let start = time.now
    let header = exchange.request.headers.first(name: "authorization") ?? ""
    let token = header.hasPrefix("Bearer ") ? String(header.dropFirst("Bearer ".count)) : ""
    // The body of an unknown client is never read.
    let pod = try await authenticator.authenticate(
      token, from: exchange.channel.remoteAddress?.ipAddress ?? "",
      deadline: start + StoreAPIClient.attemptTimeout * 0.9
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
    try rateLimit.countRequest(of: pod.reference.uid)
    let request = try StoreRequest(validating: body)
    // A slow body must not use up the store's time.
    let deadline = max(start + request.timeLimit, time.now + StoreRequest.minimumTimeout)
    var credentials = SidecarCredentials()
    let reply = try await share.run(
      for: pod.key.namespace, isUrgent: operation.isRenewal, deadline: deadline
    ) {
      if !operation.isWatch {
        let now = time.now
        credentials = await tokens.credentials(for: pod, deadline: now + (deadline - now) / 3)
      }
      return try await endpoint.respond(
        to: operation, request, from: pod, credentialIDs: credentials.credentialIDs,
        deadline: deadline)
    }
    Self.count(operation, outcome: "ok")
    switch reply {
    case .body(var response):
      response.credentials = credentials
      try await Self.send(.ok, response, exchange)
    case .wakeups(let watch): try await stream(watch, exchange)
    }
  }

  /// Responds with one newline per wakeup, until the watch times out or the server shuts down. The
  /// first is sent at once, and makes up for wakeups since the client's previous watch.
  private func stream(
    _ watch: @escaping @Sendable (@escaping @Sendable () -> Void) async -> Void,
    _ exchange: HTTPExchange
  ) async throws {
    let (wakeups, signal) = AsyncStream.makeStream(
      of: Void.self, bufferingPolicy: .bufferingNewest(1))
    try exchange.begin(HTTPServerResponseHead(.ok), length: nil)
    try await withThrowingTaskGroup(of: Void.self) { group in
      defer { group.cancelAll() }
      group.addTask { await watch { signal.yield() } }
      group.addTask {
        signal.yield()
        await cancelWhenGracefulShutdown {
          _ = try? await time.sleep(for: StoreRequest.watchDuration)
        }
        signal.finish()
      }
      for await _ in wakeups { try await exchange.write(ByteBuffer(string: "\n")) }
    }
    try await exchange.finish()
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
