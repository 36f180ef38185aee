import LLMProtocols
import LocalServers
import Redis
import Testing

@testable import Accounting

/// A server that is reachable but rejects commands.
@Suite(.sharedServers, .serialized, .timeLimit(.minutes(5))) struct RefusalTests {
  private let limit = TokenLimit(tokens: 1000, interval: .seconds(3600))

  /// Admits and settles while the server refuses, and settles once more after `undo`.
  private func expectThatAllIsCounted(
    _ store: RedisTokenBudgetStore, _ user: String, code: String, undo: () async throws -> Void
  ) async throws {
    let admitting = await #expect(throws: BudgetError.self) {
      try await store.admit(user, limit: limit, estimate: 10, holdFor: .seconds(60))
    }
    #expect(admitting?.message.contains(code) == true)
    #expect(admitting?.mayHaveRun == false)
    // This request was served while the store was unreachable.
    let neverAdmitted = TokenReservation(user, limit: limit, estimate: 10)
    let settling = await #expect(throws: BudgetError.self) {
      try await store.settle(neverAdmitted, used: 123)
    }
    #expect(settling?.message.contains(code) == true)
    #expect(settling?.mayHaveRun == false)
    try await undo()
    let status = try await store.settle(neverAdmitted, used: 123)
    #expect(status.used == 123)
    #expect(status.held == 0)
  }

  private func store(_ client: RedisClient) -> RedisTokenBudgetStore {
    var configuration = RedisTokenBudgetStore.Configuration()
    configuration.timeout = .seconds(60)
    return RedisTokenBudgetStore(clients: client.lanes, configuration: configuration)
  }

  @Test func usageWhileLoadingIsChargedAfterwards() async throws {
    // While loading, Redis serves commands after every KiB.
    let settings = RedisServer.Settings(arguments: [
      "--enable-debug-command", "yes", "--loading-process-events-interval-bytes", "1024",
      "--rdbcompression", "no",
    ])
    try await withRedisServers(count: 1, settings: settings) { servers in
      try await withClients([servers[0], servers[0]]) { clients in
        try await clients[0].command(
          "EVAL", "for key = 1, 5000 do redis.call('SET', key, string.rep('x', 1024)) end", "0")
        // Microseconds for each key: loading takes 100 s unless the test ends the delay.
        try await clients[0].command("CONFIG", "SET", "key-load-delay", "20000")
        async let reload = clients[1].command("DEBUG", "RELOAD")
        try await withDeadline(.seconds(60), "it loads") {
          while (try? await clients[0].command("GET", "1")) != nil { try Task.checkCancellation() }
        }
        try await expectThatAllIsCounted(store(clients[0]), "ann", code: "LOADING") {
          try await clients[0].command("CONFIG", "SET", "key-load-delay", "0")
          while (try? await clients[0].command("GET", "1")) == nil { try Task.checkCancellation() }
        }
        _ = try await reload
      }
    }
  }

  typealias Refusal = (code: String, begin: String, end: String)

  private static let full: Refusal = ("OOM", "CONFIG SET maxmemory 1", "CONFIG SET maxmemory 0")
  private static let replica: Refusal = ("READONLY", "REPLICAOF 127.0.0.1 1", "REPLICAOF NO ONE")
  /// Redis 6.2.6 still lets scripts write in this state.
  private static let alone: Refusal = (
    "NOREPLICAS", "CONFIG SET min-replicas-to-write 1", "CONFIG SET min-replicas-to-write 0"
  )

  @Test(arguments: [
    (StoreKind.redis7, full), (.redis7, replica), (.redis7, alone), (.redis6, full),
    (.redis6, replica), (.redis8, full), (.redis8, replica), (.redis8, alone),
  ])
  func usageWhileWritesAreRejectedIsChargedAfterwards(kind: StoreKind, refusal: Refusal)
    async throws
  {
    let client = try #require(
      kind == .redis7
        ? SharedServers.redis7 : kind == .redis8 ? SharedServers.redis8 : SharedServers.redis6)
    func send(_ command: String) async throws {
      let words = command.split(separator: " ").map(String.init)
      _ = try await client.send(
        RESPCommand(words[0], arguments: words.dropFirst().map { .string($0) }),
        timeout: .seconds(60))
    }
    try await send(refusal.begin)
    try await expectThatAllIsCounted(store(client), refusal.code, code: refusal.code) {
      try await send(refusal.end)
    }
  }
}
