import Core
import Foundation
import HTTPClient
import LocalServers
import Logging
import NIOCore
import NIOHTTP1
import NIOSSL
import PodContract
import TestSupport
import Testing

@testable import Coordination
@testable import StoreAPI

/// The holder's side of the rules in docs/design/witness.md, against scripted replicas.
@Suite(.timeLimit(.minutes(2))) struct WitnessClientTests {
  private static let key = NamespacedKey(namespace: "demo", key: "k")
  private static let token = Token("t")
  private static let ttl = Duration.seconds(60)

  /// Responds to every address. An operation in `failing` gets status 503.
  private final class Replicas: HTTPTransport {
    let operations = Observed<[StoreOperation]>([])
    let failing = Observed<Set<StoreOperation>>([])
    let promise = Observed(Witness.Promise.given)
    /// How long each request takes.
    let latency = Observed(Duration.zero)
    /// How many binds reach a replica that is too close to the holder.
    let ineligible = Observed(0)
    let time = ManualTime()

    func count(_ operation: StoreOperation) -> Int { operations.current.count { $0 == operation } }

    func response(to request: HTTPUpstreamRequest) -> any HTTPTransportResponse {
      let operation = StoreOperation(path: request.target) ?? .inspect
      time.advance(by: latency.current)
      defer { operations.update { $0.append(operation) } }
      if failing.current.contains(operation) { return Response(status: 503) }
      var body = StoreResponse(token: token, fencingToken: 7, renewalID: "1-a")
      body.promise = promise.current
      body.credentials = SidecarCredentials()
      body.credentials?.lease = HolderLease(namespace: "hooks", name: "lock")
      body.credentials?.time = 1
      if operation == .bind, count(.bind) >= ineligible.current {
        body.witness = .init(host: "10.0.0.1", port: 9444, ticket: "x", toleranceSeconds: 700)
      }
      return Response(status: 200, body: (try? body.encoded()) ?? [])
    }

    func shutDown() {}
  }

  private struct Response: HTTPTransportResponse {
    let status: Int
    var body: [UInt8] = []
    let headers = HTTPHeaders()

    func next() -> ByteBuffer? { nil }
    func collect(upTo limit: Int) -> ByteBuffer { ByteBuffer(bytes: body) }
    func close() {}
  }

  private struct Sidecar {
    let store: RemoteLockStore
    let witness: WitnessClient
    let time: ManualTime

    var hasWitness: Bool { witness.canRenew(token, ttl: ttl) }

    /// Returns nil if the renewal fails.
    ///
    /// - Parameter timeLeft: How long the present grant lasts.
    @discardableResult
    func renew(_ token: Token = token, timeLeft: Duration? = .seconds(50)) async -> LockGrant? {
      let reference = LockGrant.Reference(token: token, validUntil: timeLeft.map { time.now + $0 })
      let result = try? await store.renew(
        key, reference, as: Holder(pod: "a", podUID: "u", since: 1), ttl: ttl,
        deadline: time.now + .seconds(30))
      if case .renewed(let grant) = result { return grant }
      return nil
    }

    func bind() async throws {
      await renew(timeLeft: nil)
      try await waitUntil("a witness is bound") { hasWitness }
    }
  }

  private let replicas = Replicas()
  private var time: ManualTime { replicas.time }

  /// Calls `body` with a function that starts a sidecar of one Pod.
  private func withPod(_ body: (_ start: () throws -> Sidecar) async throws -> Void) async throws {
    try await withTemporaryDirectory { directory in
      try "token".write(toFile: "\(directory)/token", atomically: true, encoding: .utf8)
      var tls = TLSConfiguration.makeClientConfiguration()
      tls.trustRoots = .certificates([])
      let settings = StoreAPIClient.Settings(
        host: "hook", port: 9444, serverName: "hook", tls: try NIOSSLContext(configuration: tls),
        tokenFile: "\(directory)/token", stateFile: "\(directory)/credentials")
      try await withTaskScope { scope in
        try await body {
          let client = StoreAPIClient(settings, time: time) { [replicas] _ in replicas }
          let witness = WitnessClient(
            client: client, toleranceSeconds: 700, uptime: { [time] in time.now },
            logger: Logger(label: "test") { _ in SwiftLogNoOpLogHandler() })
          let store = RemoteLockStore(client: client, witness: witness)
          scope.run { try? await store.run() }
          return Sidecar(store: store, witness: witness, time: time)
        }
      }
    }
  }

  @Test func promisesReplaceWritesUntilTheLeaseIsDue() async throws {
    try await withPod { start in
      let sidecar = try start()
      try await sidecar.bind()
      time.advance(by: .seconds(99))
      #expect(await sidecar.renew()?.fencingToken == 7)
      #expect(replicas.operations.current == [.renewLock, .bind, .promise])
      time.advance(by: .seconds(1))
      await sidecar.renew()
      try await waitUntil("the Lease is written") { replicas.count(.renewLock) == 2 }
      #expect(replicas.operations.current == [.renewLock, .bind, .promise, .promise, .renewLock])
    }
  }

  @Test func aGrantCountsFromItsRequestAndNeverOutlastsTheLease() async throws {
    try await withPod { start in
      let sidecar = try start()
      let writtenAt = time.now
      try await sidecar.bind()
      replicas.failing.update { $0 = [.renewLock] }
      replicas.latency.update { $0 = .milliseconds(500) }
      #expect(await sidecar.renew()?.validUntil == writtenAt + Self.ttl.minusClockDrift)
      time.advance(to: writtenAt + Duration.seconds(700).minusClockDrift - Self.ttl)
      #expect(await sidecar.renew() != nil)
      #expect(await sidecar.renew() == nil)
    }
  }

  @Test func aPromiseCannotReviveAGrant() async throws {
    try await withPod { start in
      let sidecar = try start()
      try await sidecar.bind()
      replicas.failing.update { $0 = [.renewLock] }
      replicas.latency.update { $0 = .milliseconds(500) }
      #expect(await sidecar.renew(timeLeft: .milliseconds(400)) == nil)
      #expect(await sidecar.renew(timeLeft: nil) == nil)
      #expect(await sidecar.renew(Token("another")) == nil)
    }
  }

  @Test func aRestartedSidecarNeedsOnlyItsWitness() async throws {
    try await withPod { start in
      try await start().bind()
      replicas.failing.update { $0 = [.renewLock] }
      #expect(try await start().renew()?.fencingToken == 7)
    }
  }

  @Test func aWitnessIsForgottenOnDiskBeforeTheNextBind() async throws {
    try await withPod { start in
      let sidecar = try start()
      try await sidecar.bind()
      time.advance(by: .seconds(8))
      replicas.failing.update { $0 = [.promise, .bind] }
      #expect(await sidecar.renew() != nil)
      try await waitUntil("the sidecar binds again") { replicas.count(.bind) == 2 }
      #expect(!sidecar.hasWitness)
      #expect(try !start().hasWitness)
    }
  }

  @Test func aWitnessThatDeclinesIsReplacedOnlyAfterAWrite() async throws {
    try await withPod { start in
      let sidecar = try start()
      try await sidecar.bind()
      time.advance(by: .seconds(8))
      replicas.promise.update { $0 = .declined }
      replicas.failing.update { $0 = [.renewLock] }
      #expect(await sidecar.renew() == nil)
      #expect(sidecar.hasWitness)
      replicas.failing.update { $0 = [] }
      #expect(await sidecar.renew() != nil)
      try await waitUntil("the sidecar binds again") { replicas.count(.bind) == 2 }
    }
  }

  @Test func aWitnessIsReplacedOnlyIfItAloneLacksTheAPIServer() async throws {
    try await withPod { start in
      let sidecar = try start()
      try await sidecar.bind()
      replicas.promise.update { $0 = .givenButUnfit }
      // After the outage, the first write shows only that the API server is back.
      for (index, failing) in [Set([StoreOperation.renewLock]), [], []].enumerated() {
        #expect(replicas.count(.bind) == 1)
        time.advance(by: .seconds(8))
        replicas.failing.update { $0 = failing }
        #expect(await sidecar.renew() != nil)
        try await waitUntil("the sidecar writes") { replicas.count(.renewLock) == index + 2 }
        // Only a write of this very moment leaves room for such a grant.
        let ttl = Duration.seconds(690)
        if failing.isEmpty {
          try await waitUntil("the write counts") { sidecar.witness.canRenew(Self.token, ttl: ttl) }
        }
      }
      try await waitUntil("the sidecar binds again") { replicas.count(.bind) == 2 }
      #expect(replicas.operations.current.suffix(3) == [.promise, .renewLock, .bind])
    }
  }

  @Test func aBindTriesOtherReplicas() async throws {
    try await withPod { start in
      replicas.ineligible.update { $0 = 3 }
      try await start().bind()
      #expect(replicas.operations.current == [.renewLock, .bind, .bind, .bind, .bind])
    }
  }
}
