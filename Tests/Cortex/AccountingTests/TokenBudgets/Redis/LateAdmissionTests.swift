import Core
import LLMProtocols
import LocalServers
import Redis
import Testing

@testable import Accounting

/// A paused server runs the commands it received once it resumes, even after the client timed out.
@Suite(.timeLimit(.minutes(5))) struct LateAdmissionTests {
  private let limit = TokenLimit(tokens: 1000, interval: .seconds(3600))

  /// Counts the successful and failed settlements.
  private struct RecordingStore: TokenBudgetStore {
    let store: RedisTokenBudgetStore
    let failures = Observed(0)
    let successes = Observed(0)

    func admit(
      _ reservation: TokenReservation, holdFor: Duration
    ) async throws(BudgetError) -> TokenAdmission {
      try await store.admit(reservation, holdFor: holdFor)
    }

    func renew(_ reservation: TokenReservation, holdFor: Duration) async throws(BudgetError) {
      try await store.renew(reservation, holdFor: holdFor)
    }

    func settle(_ reservation: TokenReservation, used: Int) async throws(BudgetError)
      -> BudgetStatus
    {
      do throws(BudgetError) {
        let settlement = try await store.settle(reservation, used: used)
        successes.update { $0 += 1 }
        return settlement
      } catch {
        failures.update { $0 += 1 }
        throw error
      }
    }
  }

  private func store(_ client: RedisClient, timeout: Duration) -> RedisTokenBudgetStore {
    var configuration = RedisTokenBudgetStore.Configuration()
    configuration.timeout = timeout
    return RedisTokenBudgetStore(clients: client.lanes, configuration: configuration)
  }

  /// Runs `body` with a server that has the scripts loaded, and clients with a short and a long
  /// timeout.
  private func withServer(
    _ body:
      @escaping @Sendable (RedisServer, _ shortTimeout: RedisClient, _ longTimeout: RedisClient)
      async throws
      -> Void
  ) async throws {
    try await withRedisServers(count: 1) { servers in
      try await withClients(servers, unresponsiveTimeout: .milliseconds(100)) { shortTimeout in
        try await withClients(servers) { longTimeout in
          let store = store(longTimeout[0], timeout: .seconds(60))
          let first = try await store.admit(
            "bob", limit: limit, estimate: 1, holdFor: .seconds(60))
          try await store.settle(try #require(first.reservation), used: 1)
          try await shortTimeout[0].waitUntilReady()
          try await withDeadline(.seconds(240), "the test ends") {
            try await body(servers[0], shortTimeout[0], longTimeout[0])
          }
        }
      }
    }
  }

  /// Sends an admission that times out, and returns its reservation.
  private func admitWithoutReply(_ client: RedisClient) async throws -> TokenReservation {
    let error = await #expect(throws: BudgetError.self) {
      try await store(client, timeout: .seconds(3)).admit(
        "ann", limit: limit, estimate: 500, holdFor: .seconds(900))
    }
    #expect(error?.message.contains("in time") == true)
    #expect(error?.mayHaveRun == true)
    return try #require(error?.reservation)
  }

  @Test func lateHoldIsReleasedAfterALongStall() async throws {
    try await withServer { server, shortTimeout, longTimeout in
      let recording = RecordingStore(store: store(shortTimeout, timeout: .milliseconds(300)))
      let settlements = DeferredSettlements(
        store: recording, retryTimeout: .seconds(200), retryDelay: .milliseconds(10),
        logger: .silent)
      try await withThrowingTaskGroup(of: Void.self) { group in
        group.addTask { try await settlements.run() }
        defer { group.cancelAll() }
        try await server.pause()
        settlements.settle(try await admitWithoutReply(shortTimeout), used: 7)
        try await recording.failures.first { $0 >= 1 ? () : nil }
        server.resume()
        while recording.successes.current == 0, settlements.droppedCount == 0 {
          try await Task.sleep(for: .milliseconds(5))
        }
      }
      #expect(settlements.droppedCount == 0)
      let status = try await store(longTimeout, timeout: .seconds(60)).admit(
        "ann", limit: limit, estimate: 1, holdFor: .seconds(60)
      ).status
      #expect(status.used == 7)
      #expect(status.held == 1)
    }
  }

  @Test func anAdmissionThatArrivesAfterItsSettlementHoldsNothing() async throws {
    try await withServer { _, _, client in
      let store = store(client, timeout: .seconds(60))
      var reservation = TokenReservation("ann", limit: limit, estimate: 500)
      reservation.isUnanswered = true
      // Settle twice, as if the first reply had been lost.
      for _ in 0..<2 {
        #expect(try await store.settle(reservation, used: 7).used == 7)
      }
      // The admission arrives late, as if over a slower connection.
      _ = try await store.admit(reservation, holdFor: .seconds(900))
      let status = try await store.admit(
        "ann", limit: limit, estimate: 1, holdFor: .seconds(60)
      ).status
      #expect(status.used == 7)
      #expect(status.held == 1)
    }
  }
}
