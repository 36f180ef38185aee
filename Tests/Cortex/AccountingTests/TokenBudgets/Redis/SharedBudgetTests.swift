import LocalServers
import Redis
import Testing

@testable import Accounting

/// Replicas that share a Redis server and use its real clock.
@Suite(.timeLimit(.minutes(5))) struct SharedBudgetTests {
  private let limit = TokenLimit(tokens: 10_000, interval: .seconds(3600))

  /// Runs `body` with the stores of two replicas and a client for inspecting the server.
  private func withReplicas(
    _ body: ([RedisTokenBudgetStore], RedisClient) async throws -> Void
  ) async throws {
    try await withRedisServers(count: 1) { servers in
      try await withClients([servers[0], servers[0], servers[0]]) { clients in
        var configuration = RedisTokenBudgetStore.Configuration()
        configuration.timeout = .seconds(60)
        try await body(
          clients[..<2].map {
            RedisTokenBudgetStore(clients: $0.lanes, configuration: configuration)
          },
          clients[2])
      }
    }
  }

  /// Sends 64 concurrent requests, half to each replica.
  private func send(
    _ stores: [RedisTokenBudgetStore], _ estimate: Int?
  ) async throws -> [TokenReservation] {
    try await withThrowingTaskGroup(of: TokenReservation?.self) { group in
      for number in 0..<64 {
        group.addTask {
          try await stores[number % 2].admit(
            "ann", limit: self.limit, estimate: estimate, holdFor: .seconds(600)
          ).reservation
        }
      }
      return try await group.reduce(into: []) { $0 += [$1].compactMap { $0 } }
    }
  }

  @Test func concurrentReplicasShareTheBudgetExactly() async throws {
    try await withReplicas { stores, _ in
      for round in 0..<5 {
        let admitted = try await send(stores, 1000)
        #expect(admitted.count == 10)
        // Settle across replicas with no usage, so that the next round admits 10 again.
        let settlements = try await withThrowingTaskGroup(of: BudgetStatus.self) { group in
          for (number, reservation) in admitted.enumerated() {
            group.addTask { try await stores[number % 2].settle(reservation, used: 0) }
          }
          return try await group.reduce(into: []) { $0.append($1) }
        }
        #expect(settlements.contains { $0.remaining == 10_000 }, "round \(round)")
      }
      let sevens = try await send(stores, 700)
      #expect(sevens.count == 14)
      for reservation in sevens {
        try await stores[0].settle(reservation, used: 700)
      }
      #expect(try await send(stores, 201).isEmpty)
      #expect(try await send(stores, 100).count == 2)
    }
  }

  @Test func onlyRequestsInFlightExceedTheLimit() async throws {
    try await withReplicas { stores, _ in
      let first = try await stores[0].admit(
        "ann", limit: limit, estimate: 9_990, holdFor: .seconds(600))
      try await stores[1].settle(try #require(first.reservation), used: 9_990)
      let admitted = try await send(stores, nil)
      #expect(admitted.count == 10)
      for reservation in admitted { try await stores[0].settle(reservation, used: 500) }
      #expect(try await send(stores, nil).isEmpty)
      let status = try await stores[0].admit(
        "ann", limit: limit, estimate: 1, holdFor: .seconds(1)
      ).status
      #expect(status.used == 9_990 + 10 * 500)
      #expect(status.remaining == 0)
    }
  }

  @Test func holdsExpireByTheServerClock() async throws {
    try await withReplicas { stores, _ in
      for _ in 0..<10 {
        _ = try await stores[0].admit(
          "ann", limit: limit, estimate: 1000, holdFor: .milliseconds(200))
      }
      try await withDeadline(.seconds(60), "the holds end") {
        while try await stores[1].admit(
          "ann", limit: self.limit, estimate: 10_000, holdFor: .seconds(600)
        ).reservation == nil {
          try await Task.sleep(for: .milliseconds(20))
        }
      }
    }
  }

  @Test func theWindowSlidesByTheServersClock() async throws {
    let short = TokenLimit(tokens: 10, interval: .milliseconds(300))
    try await withReplicas { stores, _ in
      let first = try await stores[0].admit(
        "ann", limit: short, estimate: 10, holdFor: .seconds(600))
      let status = try await stores[0].settle(try #require(first.reservation), used: 10)
      #expect(status.timeUntilReset <= short.interval + short.granularity)
      try await withDeadline(.seconds(60), "the window has room again") {
        while try await stores[1].admit(
          "ann", limit: short, estimate: 10, holdFor: .seconds(600)
        ).reservation == nil {
          try await Task.sleep(for: .milliseconds(10))
        }
      }
    }
  }
}
