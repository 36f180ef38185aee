import Coordination
import Core
import Foundation
import Kubernetes
import LocalServers
import Logging
import NIOPosix
import NIOSSL
import PodContract
import ServiceKit
import ServiceLifecycle
import TLS
import TestSupport
import Testing

@testable import HookTestSupport
@testable import StoreAPI

/// A sidecar's stores, over HTTPS to the store API, with in-memory stores behind it.
@Suite(.timeLimit(.minutes(2))) struct RemoteStoreTests {
  private static let key = NamespacedKey(namespace: "demo", key: "k")
  private static let holder = Holder(pod: "app-0", podUID: "uid-0", node: "node-1", since: 1)
  private static let other = Holder(pod: "app-1", podUID: "uid-1", since: 1)
  private let deadline = Duration.seconds(1100)
  private let time: ManualTime
  private let locks: ScriptedStore
  private let permits: ScriptedQueue
  private let share: FairShare

  private let tokens = Tokens()
  private let notices = LockNoticeBoard(MemoryLockStore())

  /// Accepts the tokens in `valid`, and issues `next`.
  private struct Tokens: TokenAuthority {
    let valid = Observed<Set<String>>(["good"])
    let next = Observed<String?>(nil)

    func review(_ token: String) -> AdmittedPod? {
      guard valid.current.contains(token) else { return nil }
      return AdmittedPod(ObjectReference(namespace: "demo", name: "app-0", uid: "uid-0"), key: key)
    }

    func namespace(of token: String) -> String? { nil }

    func credentials(for pod: AdmittedPod, deadline: Duration) -> SidecarCredentials {
      var credentials = SidecarCredentials()
      credentials.token = next.update { $0.take() }
      return credentials
    }
  }

  init() {
    time = ManualTime(mode: .stopped)
    locks = ScriptedStore(time: time)
    permits = ScriptedQueue(staleAfter: .seconds(120), time: time)
    share = FairShare("store requests", slots: 2, waitingPerKey: 1, time: time)
  }

  /// Runs `body` with a client for `holder`, and the path of its token.
  private func withServer(
    for endpoint: StoreEndpoint? = nil,
    _ body: (StoreAPIClient, _ tokenFile: String) async throws -> Void
  ) async throws {
    try await withCertificates { certificates in
      let directory = certificates.directory
      let logger = Logger(label: "test") { _ in SwiftLogNoOpLogHandler() }
      let socket = try ListenSocket(.tcp(host: "127.0.0.1", port: 0), option: nil)
      let server = StoreAPIServer(
        socket: socket,
        tls: try ServingCertificates(
          directory: directory, metrics: PrometheusRegistry(), logger: logger
        ).handlerFactory(server: "test"), endpoint: endpoint ?? .locks(locks),
        notices: notices, tokens: tokens, share: share, time: time, logger: logger)
      let tokenFile = "\(directory)/token"
      try "good\n".write(toFile: tokenFile, atomically: true, encoding: .utf8)
      let port = try #require(socket.address.port)
      var tls = TLSConfiguration.makeClientConfiguration()
      tls.trustRoots = .certificates(
        try NIOSSLCertificate.fromPEMBytes(Array(certificates.authority.utf8)))
      let client = StoreAPIClient(
        .init(
          host: "127.0.0.1", port: port, serverName: "localhost",
          tls: try NIOSSLContext(configuration: tls),
          tokenFile: tokenFile), eventLoopGroup: MultiThreadedEventLoopGroup.singleton, time: time)
      let outcome = try await ServiceOutcome.of(server) { group in
        try await body(client, tokenFile)
        await group.triggerGracefulShutdown()
      }
      #expect(outcome == .returned)
    }
  }

  @Test func holdsALock() async throws {
    try await withServer { client, _ async throws in
      let store = RemoteLockStore(client: client)
      let key = Self.key
      let start = time.now
      // The grant is counted from before the request, however long that takes.
      locks.before { [time] _ in time.advance(by: .seconds(1)) }
      let result = try await store.acquire(
        key, as: Self.holder, ttl: .seconds(100), deadline: deadline)
      guard case .granted(let grant) = result else { throw UnexpectedStoreResult() }
      #expect(grant.validUntil == start + .milliseconds(98_998) && grant.fencingToken == 1)
      let snapshot = try await store.inspect(key, deadline: deadline)
      #expect(snapshot.owner?.record == LockRecord(token: grant.token, holder: Self.holder))
      func renew() async throws -> LockRenewal {
        try await store.renew(
          key, .init(token: grant.token), as: Self.holder, ttl: .seconds(9), deadline: deadline)
      }
      guard case .renewed = try await renew() else { throw UnexpectedStoreResult() }
      #expect(try await store.release(key, token: grant.token, podUID: "uid-0", deadline: deadline))
      guard case .notHeld(nil) = try await renew() else { throw UnexpectedStoreResult() }
    }
  }

  @Test func reportsWhyARequestFailed() async throws {
    try await withServer { client, tokenFile async throws in
      func failure(_ namespace: String) async -> String {
        let error = await #expect(throws: StoreError.self) {
          try await RemoteLockStore(client: client)
            .inspect(.init(namespace: namespace, key: "k"), deadline: deadline)
        }
        return error?.description ?? ""
      }
      #expect(await failure("other").contains("403: this Pod can use only the key demo/k"))
      locks.fail(.inspect)
      #expect(await failure("demo").contains("redis-1:6379: connection refused"))
      try "bad".write(toFile: tokenFile, atomically: true, encoding: .utf8)
      #expect(await failure("demo").contains("401"))
    }
  }

  @Test(arguments: [Notice.Kind.overdue, .stranded, .refused])
  func eachResponseBringsAllNotices(posted: Notice.Kind) async throws {
    try await withServer { client, _ async throws in
      try await notices.post(Notice(posted, key: Self.key, subject: "uid-0"), deadline: deadline)
      _ = try await RemoteLockStore(client: client).inspect(Self.key, deadline: deadline)
      var expected: [Notice.Kind: Bool] = [.overdue: false, .stranded: false, .refused: false]
      expected[posted] = true
      #expect(client.lastReport?.isPosted == expected)
    }
  }

  @Test func eachResponseSaysWhetherThePodIsOverdue() async throws {
    try await withServer { client, tokenFile async throws in
      func reportAfterARequest() async -> Bool? {
        _ = try? await RemoteLockStore(client: client).inspect(Self.key, deadline: deadline)
        return client.lastReport?.isPosted[.overdue]
      }
      #expect(client.lastReport?.isPosted[.overdue] == nil)
      #expect(await reportAfterARequest() == false)
      try "bad".write(toFile: tokenFile, atomically: true, encoding: .utf8)
      #expect(await reportAfterARequest() == nil)
      try "good".write(toFile: tokenFile, atomically: true, encoding: .utf8)
      try await notices.post(Notice(.overdue, key: Self.key, subject: "uid-0"), deadline: deadline)
      #expect(await reportAfterARequest() == true)
      locks.fail(.inspect)
      #expect(await reportAfterARequest() == true)
    }
  }

  @Test func anOverdueWaiterIsRefusedAndLosesItsPlace() async throws {
    let waiter = Waiter(id: "waiter")
    let key = Self.key
    _ = try await locks.acquire(key, as: Self.other, ttl: .seconds(9), deadline: deadline)
    try await withServer { client, _ async throws in
      func poll() async throws {
        _ = try await RemoteLockStore(client: client).acquire(
          key, as: Self.holder, ttl: .seconds(9), waiter: waiter, deadline: deadline)
      }
      try await poll()
      #expect(try await locks.inspect(key, deadline: deadline).waiters == [Self.holder])
      try await notices.post(Notice(.overdue, key: key, subject: "uid-0"), deadline: deadline)
      let error = await #expect(throws: StoreError.self) { try await poll() }
      #expect(error?.description.contains("403: this Pod is past its deletion deadline") == true)
      #expect(try await locks.inspect(key, deadline: deadline).waiters.isEmpty)
    }
  }

  @Test func reconnectsWhileTheReplicaReportsFailures() async throws {
    try await withServer { client, _ async throws in
      locks.fail(.inspect)
      for (delay, staysConnected) in [(0, true), (1, true), (1, false)] {
        time.advance(by: .seconds(delay))
        await #expect(throws: StoreError.self) {
          try await RemoteLockStore(client: client).inspect(
            Self.key, deadline: deadline)
        }
        #expect(client.isConnected == staysConnected)
      }
    }
  }

  @Test func usesAnIssuedTokenAndFallsBackToThePods() async throws {
    try await withServer { client, tokenFile async throws in
      func works() async -> Bool {
        let result = try? await RemoteLockStore(client: client).renew(
          Self.key, .init(token: Token("t")), as: Self.holder, ttl: .seconds(60), deadline: deadline
        )
        return result != nil
      }
      tokens.next.update { $0 = "revoked" }
      #expect(await [works(), works(), works()] == [true, false, true])
      tokens.valid.update { _ = $0.insert("issued") }
      tokens.next.update { $0 = "issued" }
      #expect(await works())
      try "bad".write(toFile: tokenFile, atomically: true, encoding: .utf8)
      #expect(await works())
    }
  }

  @Test(arguments: [(StoreOperation.renewLock, true), (.readNotice, false), (.inspect, false)])
  func aNewTokenComesOnlyWithARequestThatStoresItsID(
    operation: StoreOperation, isIssued: Bool
  ) async throws {
    let handler = StoreAPIHandler(
      endpoint: .locks(locks), notices: LockNoticeBoard(MemoryLockStore()), tokens: tokens,
      share: share, time: time)
    let request = StoreRequest(
      key: Self.key, token: Token("t"), holder: Self.holder, ttl: 9000, notice: .overdue)
    tokens.next.update { $0 = "new" }
    _ = try await handler.respond(
      to: operation, request.encoded(), from: #require(tokens.review("good")), start: time.now)
    #expect((tokens.next.current == nil) == isIssued)
  }

  /// The request allows the store ten seconds from its head.
  @Test(arguments: [(4, 6), (10, 1), (20, 1)])
  func aLateBodyLeavesTheStoreAtLeastASecond(delay: Int, expected: Int) async throws {
    let timeLeft = Observed<Duration?>(nil)
    let store = ScriptedStore(time: time) { [time] deadline in
      timeLeft.update { $0 = deadline - time.now }
      return true
    }
    let handler = StoreAPIHandler(
      endpoint: .locks(store), notices: LockNoticeBoard(MemoryLockStore()), tokens: tokens,
      share: share,
      time: time)
    let request = StoreRequest(
      key: Self.key, token: Token("t"), holder: Self.holder, ttl: 9000, timeout: 10_000)
    _ = try await handler.respond(
      to: .renewLock, request.encoded(), from: #require(tokens.review("good")),
      start: time.now - .seconds(delay))
    #expect(timeLeft.current == .seconds(expected))
  }

  @Test func aPodsTokenIsNoTicket() async throws {
    try await withServer { client, _ async throws in
      let error = await #expect(throws: StoreError.self) {
        try await client.call(.promise, .init(key: Self.key), deadline: deadline)
      }
      #expect(error?.description.contains("401: a ticket of this replica is needed") == true)
    }
  }

  @Test func limitsTheRequestRateOfOnePod() {
    let limit = PodRateLimit(time: time)
    func accepted(of pod: String) -> Int {
      (0..<1000).count { _ in (try? limit.countRequest(of: pod)) != nil }
    }
    #expect(accepted(of: "a") == PodRateLimit.burst)
    #expect(accepted(of: "b") == PodRateLimit.burst)
    time.advance(by: .seconds(1))
    #expect(accepted(of: "a") == PodRateLimit.requestsPerSecond)
    time.advance(by: .seconds(3600))
    #expect(accepted(of: "a") == PodRateLimit.burst)
  }

  @Test func aBusyNamespaceIsThrottledAndItsRenewalsGoFirst() async throws {
    try await withServer { client, _ async throws in
      let store = RemoteLockStore(client: client)
      let key = Self.key
      let reference = LockGrant.Reference(token: Token("t"))
      // Has the token reviewed. Each later request then waits on the clock in client and server.
      _ = try? await store.inspect(.init(namespace: "other", key: "k"), deadline: deadline)
      try await withThrowingDiscardingTaskGroup { group in
        try await share.run(for: key.namespace, deadline: deadline) {
          group.addTask { _ = try await store.inspect(key, deadline: deadline) }
          await time.settle(2)
          let error = await #expect(throws: StoreError.self) {
            try await store.inspect(key, deadline: deadline)
          }
          #expect(error?.description.contains("429: demo has too many store requests") == true)
          group.addTask {
            _ = try await store.renew(
              key, reference, as: Self.holder, ttl: .seconds(60), deadline: deadline)
          }
          await time.settle(4)
        }
      }
      #expect(locks.calls == [.extend, .inspect])
    }
  }

  @Test func wakesAWaiterAndEndsTheWatchOnShutdown() async throws {
    let wakeups = Observed(0)
    try await withThrowingTaskGroup(of: Void.self) { tasks in
      defer { tasks.cancelAll() }
      // The clock stands still, so only the shutdown can end the watch.
      try await withServer { client, _ async throws in
        let taken = try await locks.acquire(
          Self.key, as: Self.other, ttl: .seconds(60), deadline: deadline)
        guard case .granted(let grant) = taken else { throw UnexpectedStoreResult() }
        tasks.addTask {
          await RemoteLockStore(client: client).watchWaitQueue(Self.key, Waiter(id: "w")) {
            wakeups.update { $0 += 1 }
          }
        }
        _ = try await wakeups.first { $0 == 1 ? true : nil }
        let result = try await RemoteLockStore(client: client).acquire(
          Self.key, as: Self.holder, ttl: .seconds(60), waiter: Waiter(id: "w"), deadline: deadline)
        guard case .taken(let owner) = result else { throw UnexpectedStoreResult() }
        #expect(owner.record.holder == Self.other && owner.position?.ahead == 0)
        _ = try await locks.release(
          Self.key, token: grant.token, podUID: "uid-1", deadline: deadline)
        _ = try await wakeups.first { $0 >= 2 ? true : nil }
      }
    }
  }

  @Test func releasesThePermitOfAFailedPop() async throws {
    try await withServer(for: .permits(permits)) { client, _ async throws in
      let key = Self.key
      let store = RemoteSemaphoreStore(client: client, staleAfter: .seconds(120))
      let semaphore = Coordination.Semaphore(
        store: store, time: time)
      _ = try await store.reconcile(key, length: 2, deadline: deadline)
      permits.fail(.pop)
      await #expect(throws: StoreError.self) {
        try await store.acquire(
          key, length: 2, ahead: 0, as: Self.holder, lifetime: .seconds(120), deadline: deadline)
      }
      permits.recover()
      // What the failed request may have done, and another Pod's permit.
      for holder in [Self.holder, Self.other] {
        _ = try await permits.acquire(
          key, length: 2, ahead: 0, as: holder, lifetime: .seconds(120), deadline: deadline)
      }
      let joined = try await store.joinWaitQueue(
        key, Waiter(id: "w"), as: Self.holder, deadline: deadline)
      #expect(joined.counts.inFlight == 1 && joined.position.ahead == 0)
      let result = try await semaphore.acquire(
        key, length: 2, lockTTL: .seconds(3600), as: Self.holder, lifetime: .seconds(120), ahead: 0,
        deadline: deadline)
      guard case .granted(let token) = result else { throw UnexpectedStoreResult() }
      #expect(try await store.permits(key, deadline: deadline).map(\.token) == [token])
      #expect(try await store.permit(key, token: token, deadline: deadline)?.holder == Self.holder)
      #expect(
        try await store.renew(key, token: token, as: Self.holder, deadline: deadline) == .alive)
      #expect(try await store.release(key, token: token, podUID: "uid-0", deadline: deadline))
      #expect(
        try await store.renew(key, token: token, as: Self.holder, deadline: deadline) != .alive)
    }
  }
}
