import Core
import HTTPClient
import JSON
import Kubernetes
import LocalServers
import Logging
import NIOCore
import NIOHTTP1
import NIOPosix
import PodContract
import ServiceKit
import TestSupport
import Testing

@testable import Coordination
@testable import StoreAPI

/// The present store API without TLS, on the Leases of a ``RecordedCluster``.
struct ReplayWebhook: Sendable {
  /// Authenticates as the webhook does, but issues the token that was recorded.
  private struct Tokens: TokenAuthority {
    let real: SidecarTokens
    let issued: ServiceAccountToken?

    func review(_ token: String) async throws -> AdmittedPod? { try await real.review(token) }
    func namespace(of token: String) -> String? { real.namespace(of: token) }

    func credentials(for pod: AdmittedPod, deadline: Duration) async -> SidecarCredentials {
      var pod = pod
      pod.issuedToken = issued ?? pod.issuedToken
      var credentials = await real.credentials(for: pod, deadline: deadline)
      credentials.token = issued?.text
      return credentials
    }
  }

  let cluster: RecordedCluster
  let time: ManualTime
  let locks: LeaseLockStore
  let permits: LeaseSemaphoreStore
  let handler: StoreAPIHandler
  private let witness: Witness
  private let server: StoreAPIServer
  private let port: Int

  var deadline: Duration { time.now + .seconds(60) }

  private init(
    _ exchange: RecordedExchange, cluster: RecordedCluster, apiPort: Int, directory: String
  ) throws {
    let hook = exchange.identity.hookName
    let logger = Logger(label: "test") { _ in SwiftLogNoOpLogHandler() }
    let client = KubernetesClient(
      KubernetesConfiguration(server: HTTPOrigin(usesTLS: false, host: "127.0.0.1", port: apiPort)),
      eventLoopGroup: MultiThreadedEventLoopGroup.singleton, readFile: { _ in [] })
    self.cluster = cluster
    time = ManualTime(unixSeconds: try #require(exchange["time"]?.integer), mode: .stopped)
    locks = LeaseLockStore(
      client: client, configuration: .init(namespace: hook), time: time, logger: logger)
    permits = LeaseSemaphoreStore(
      client: client, configuration: .init(namespace: hook), staleAfter: .seconds(10), time: time,
      logger: logger)
    witness = try Witness(
      .init(
        replica: "webhook", node: "webhooks", host: "192.0.2.1", port: 9444, directory: directory,
        maximumToleranceSeconds: 3600), store: locks,
      nodes: Informer.nodes(client, time: time, logger: logger), logger: logger)
    let isLock = hook == "exactly-one-pod-hook"
    let tokens = Tokens(
      real: SidecarTokens(
        .init(identity: exchange.identity, namespace: hook, service: hook, lifetime: .seconds(600)),
        client: client, leases: try #require(isLock ? locks.directAccess : permits.directAccess),
        time: time,
        logger: logger),
      issued: exchange["issuedToken"].flatMap { ServiceAccountToken(RecordedCluster.token($0)) })
    let endpoint: StoreEndpoint = isLock ? .locks(locks, witness: witness) : .permits(permits)
    let notices = LockNoticeBoard(locks)
    let share = FairShare("store requests", slots: 2, waitingPerKey: 1, time: time)
    let socket = try ListenSocket(.tcp(host: "127.0.0.1", port: 0), option: nil)
    port = try #require(socket.address.port)
    handler = StoreAPIHandler(
      endpoint: endpoint, notices: notices, tokens: tokens, share: share, time: time)
    server = StoreAPIServer(
      socket: socket, tls: { NIOCloseOnErrorHandler() }, endpoint: endpoint, notices: notices,
      tokens: tokens, share: share, time: time, logger: logger)
  }

  /// Runs `body` once the webhook has listed the recorded Leases.
  static func with(_ exchange: RecordedExchange, _ body: (Self) async throws -> Void) async throws {
    let cluster = RecordedCluster(exchange)
    try await withTemporaryDirectory { directory in
      try await ScriptedServer.responding(cluster.respond) { api in
        let webhook = try Self(exchange, cluster: cluster, apiPort: api.port, directory: directory)
        _ = try await webhook.locks.keys(deadline: webhook.deadline)
        _ = try await webhook.permits.keys(deadline: webhook.deadline)
        try await withThrowingTaskGroup(of: Void.self) { group in
          defer { group.cancelAll() }
          group.addTask { try await webhook.server.run() }
          try await body(webhook)
        }
      }
    }
  }

  /// Lets the witness know that it reaches the API server.
  func connectWitness() async throws { try await witness.sendHeartbeat(until: deadline) }

  /// Sends a recorded request. Of the response to a watch, it returns only the first piece.
  ///
  /// - Parameter bearer: Replaces the recorded token.
  func send(
    _ exchange: RecordedExchange, bearer: String? = nil
  ) async throws -> (status: Int, body: String) {
    let token = bearer ?? RecordedCluster.token(exchange["token"])
    let buffers = exchange["request"].map { [ByteBuffer(string: $0.jsonText)] } ?? []
    let request = HTTPUpstreamRequest(
      .POST, exchange.path,
      headers: ["Authorization": "Bearer \(token)", "Content-Type": "application/json"],
      body: .bytes(buffers))
    return try await withUpstream(port) { _ in
    } _: { upstream in
      let response = try await upstream.send(request)
      defer { response.close() }
      let isWatch = exchange.path.hasSuffix("/watch")
      let body = try await isWatch ? response.next() : response.collect(upTo: 512 << 10)
      return (response.status, body.map { String(buffer: $0) } ?? "")
    }
  }
}
