import LocalServers
import Redis
import TestSupport
import Testing

@testable import Accounting

@Suite(.timeLimit(.minutes(5))) struct RedisOutageTests {
  private let limit = TokenLimit(tokens: 1000, interval: .seconds(3600))

  private func withStore(
    arguments: [String] = [],
    _ body:
      @escaping @Sendable (RedisTokenBudgetStore, RedisServer, RedisClient) async throws ->
      Void
  ) async throws {
    try await withRedisServers(count: 1, settings: .init(arguments: arguments)) { servers in
      try await withClients(servers) { clients in
        try await clients[0].waitUntilReady()
        var configuration = RedisTokenBudgetStore.Configuration()
        configuration.timeout = .seconds(60)
        let store = RedisTokenBudgetStore(clients: clients[0].lanes, configuration: configuration)
        try await withDeadline(.seconds(240), "the test ends") {
          try await body(store, servers[0], clients[0])
        }
      }
    }
  }

  @Test func usageDuringAnOutageIsChargedAfterwards() async throws {
    try await withStore { store, server, client in
      try await server.kill()
      try await waitUntil("the connection has ended") { (try? await client.command("PING")) == nil }
      let error = await #expect(throws: BudgetError.self) {
        while true {
          _ = try await store.admit("someone", limit: limit, estimate: 10, holdFor: .seconds(60))
        }
      }
      #expect(error?.message.contains("someone") == false)
      let reservation = try #require(error?.reservation)
      #expect(!reservation.isHeld)
      try await server.restart()
      try await client.waitUntilReady()
      let settlement = try await store.settle(reservation, used: 123)
      #expect(settlement.used == 123)
    }
  }

  @Test func stalledServerTimesOut() async throws {
    try await withStore { store, server, client in
      var configuration = RedisTokenBudgetStore.Configuration()
      configuration.timeout = .seconds(3)
      let shortTimeout = RedisTokenBudgetStore(clients: client.lanes, configuration: configuration)
      // The first use of a script takes two round trips.
      let known = try await store.admit("ann", limit: limit, estimate: 10, holdFor: .seconds(600))
      try await server.pause()
      let admitting = await #expect(throws: BudgetError.self) {
        try await shortTimeout.admit("ann", limit: limit, estimate: 500, holdFor: .seconds(600))
      }
      #expect(admitting?.message.contains("in time") == true)
      #expect(admitting?.mayHaveRun == true)
      let settling = await #expect(throws: BudgetError.self) {
        try await shortTimeout.settle(try #require(known.reservation), used: 7)
      }
      #expect(settling?.message.contains("in time") == true)
      #expect(settling?.reservation.isUnanswered == true)
      server.resume()
      try await client.waitUntilReady()
      // Both commands ran late. The admission succeeded, so its hold must be released.
      let reservation = try #require(admitting?.reservation)
      try await store.settle(reservation, used: 0)
      let again = try #require(settling?.reservation)
      let status = try await store.settle(again, used: 7)
      #expect(status.used == 7)
      #expect(status.held == 0)
    }
  }

  @Test func reportsCancellation() async throws {
    try await withStore { store, server, _ in
      try await server.pause()
      let task = Task {
        try await store.admit("ann", limit: self.limit, estimate: 1, holdFor: .seconds(60))
      }
      task.cancel()
      let error = await #expect(throws: BudgetError.self) { try await task.value }
      #expect(error?.message.contains("cancelled") == true)
      server.resume()
    }
  }

  @Test func outOfMemoryFailsAdmissionsButNotSettlements() async throws {
    try await withStore { store, _, client in
      let reservations = try await [40, 60].asyncMap { tokens in
        let admission = try await store.admit(
          "ann", limit: limit, estimate: tokens, holdFor: .seconds(600))
        return try #require(admission.reservation)
      }
      try await client.command("CONFIG", "SET", "maxmemory", "1")
      let error = await #expect(throws: BudgetError.self) {
        try await store.admit("ann", limit: limit, estimate: 1, holdFor: .seconds(60))
      }
      #expect(error?.message.contains("OOM") == true)
      let status = try await store.settle(reservations[0], used: 25)
      #expect(status.used == 25)
      #expect(status.held == 60)
      try await client.command("CONFIG", "SET", "maxmemory", "0")
      let after = try await store.admit("ann", limit: limit, estimate: 1, holdFor: .seconds(60))
      #expect(after.status.held == 61)
    }
  }

  @Test func wrongKeyTypeIsAnError() async throws {
    try await withStore { store, _, client in
      let keys = BudgetKeys(prefix: "cortex:", user: SHA256Hash(of: "ann"), limit: limit).all
      for key in keys {
        try await client.command("SET", key, "x")
        let error = await #expect(throws: BudgetError.self) {
          try await store.admit("ann", limit: limit, estimate: 1, holdFor: .seconds(60))
        }
        #expect(error?.message.contains("WRONGTYPE") == true)
        try await client.command("DEL", key)
      }
    }
  }

  @Test func reloadsFlushedScripts() async throws {
    try await withStore { store, _, client in
      for count in 1...3 {
        let admission = try await store.admit(
          "ann", limit: limit, estimate: 10, holdFor: .seconds(60))
        try await client.command("SCRIPT", "FLUSH")
        let settlement = try await store.settle(try #require(admission.reservation), used: 10)
        #expect(settlement.used == 10 * count)
      }
    }
  }
}

extension Array {
  fileprivate func asyncMap<Result>(
    _ transform: (Element) async throws -> Result
  ) async rethrows -> [Result] {
    var results: [Result] = []
    for element in self { results.append(try await transform(element)) }
    return results
  }
}
