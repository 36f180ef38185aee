import Core
import HTTPClient
import JSON
import Kubernetes
import LocalServers
import Logging
import NIOHTTP1
import NIOPosix
import PodContract
import TestSupport
import Testing

@testable import Coordination

/// The stores of one webhook replica, with its own clock and its own route to the API server.
struct LeaseReplica: Sendable {
  let locks: LeaseLockStore
  let permits: LeaseSemaphoreStore
  let clock: ManualTime
  let proxy: APIServerProxy
  let client: KubernetesClient

  /// Lets the replica see the key's current state, and then advances its clock.
  func observe(_ key: NamespacedKey, for duration: Duration) async throws {
    _ = try await (locks.isFree(key), permits.counts(key))
    clock.advance(by: duration)
  }
}

/// A namespace of the shared ``APIServer``, to which a test adds replicas.
struct LeaseCluster: Sendable {
  let server: APIServer
  let namespace: String
  private let scope: TaskScope

  /// Runs `body` with a new namespace. Its replicas stop afterwards.
  static func with(_ body: (LeaseCluster) async throws -> Void) async throws {
    let server = try APIServer.shared
    let namespace = try await server.newNamespace()
    try await withTaskScope {
      try await body(LeaseCluster(server: server, namespace: namespace, scope: $0))
    }
  }

  /// Starts a replica.
  ///
  /// - Parameters:
  ///   - user: The user that the API server sees, or nil for an administrator.
  ///   - clockOffset: By default the clock starts in the past, so that deadlines on the machine's
  ///     clock stay in the future while a test advances it.
  ///   - configure: Changes the settings. By default no Lease is ever idle for long enough.
  func addReplica(
    as user: String? = nil, clockOffset: Duration = .seconds(-100 * 86_400),
    configure: (inout LeaseStoreConfiguration) -> Void = { _ in }
  ) async throws -> LeaseReplica {
    let proxy = APIServerProxy(to: server, as: user)
    let bound = Observed<Int?>(nil)
    scope.run {
      try? await withScriptedServer({ try await proxy.serve($0) }) { port in
        bound.update { $0 = port }
        try await Task.sleep(for: .seconds(86_400))
      }
    }
    let port: Int = try await bound.first { $0 }
    let client = KubernetesClient(
      KubernetesConfiguration(
        server: HTTPOrigin(usesTLS: false, host: "127.0.0.1", port: port)),
      eventLoopGroup: MultiThreadedEventLoopGroup.singleton, readFile: { _ in [] })
    var configuration = LeaseStoreConfiguration(namespace: namespace)
    configuration.idleTimeout = .seconds(100 * 86_400)
    configure(&configuration)
    let clock = ManualTime(.running)
    clock.advance(by: clockOffset)
    let replica = LeaseReplica(
      locks: LeaseLockStore(
        client: client, configuration: configuration, time: clock, logger: .silent),
      permits: LeaseSemaphoreStore(
        client: client, configuration: configuration, staleAfter: SemaphoreSubject.staleAfter,
        time: clock, logger: .silent), clock: clock, proxy: proxy, client: client)
    scope.run { try? await replica.locks.run() }
    scope.run { try? await replica.permits.run() }
    return replica
  }

  // MARK: Acting as an administrator

  var leasesPath: String { "/apis/coordination.k8s.io/v1/namespaces/\(namespace)/leases" }

  func path(ofLock key: NamespacedKey) -> String {
    "\(leasesPath)/\(LeaseLayout<LockState>(keyPrefix: "").name(of: key))"
  }

  func leases() async throws -> [JSONValue] {
    try await server.send(.GET, leasesPath)["items"]?.array ?? []
  }

  /// Rewrites the JSON in which a lock's state is stored.
  func editState(ofLock key: NamespacedKey, _ edit: (String) -> String) async throws {
    let name = LeaseLayout<LockState>.stateAnnotation
    let lease = try await server.send(.GET, path(ofLock: key))
    let state = try #require(lease["metadata"]?["annotations"]?[name]?.string)
    let edited = edit(state)
    try #require(edited != state)
    try await server.send(
      .PATCH, path(ofLock: key), ["metadata": ["annotations": [name: .string(edited)]]])
  }
}

/// The Lease stores that a suite and its nested suites share. Needs ``SharedAPIServer`` around it.
struct SharedLeaseStores: SuiteTrait, TestScoping {
  @TaskLocal static var locks: LeaseLockStore?
  @TaskLocal static var permits: SemaphoreSubject?

  func provideScope(
    for test: Test, testCase: Test.Case?,
    performing function: @Sendable @concurrent () async throws -> Void
  ) async throws {
    try await LeaseCluster.with { cluster in
      let locks = try await cluster.addReplica(clockOffset: .zero).locks
      let shifted = try await cluster.addReplica()
      let permits = SemaphoreSubject(store: shifted.permits) { duration, _ in
        shifted.clock.advance(by: duration)
      }
      try await Self.$locks.withValue(locks) {
        try await Self.$permits.withValue(permits) { try await function() }
      }
    }
  }
}
