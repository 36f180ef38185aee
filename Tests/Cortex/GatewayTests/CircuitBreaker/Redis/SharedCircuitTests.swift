import LocalServers
import Logging
import Redis
import Synchronization
import TestSupport
import Testing

@testable import Gateway

@Suite(.timeLimit(.minutes(5))) struct SharedCircuitTests {
  private let success = Circuit.Outcome.success(CallKind(model: "m"), latency: .milliseconds(100))

  private func breaker(
    _ client: RedisClient, _ configuration: CircuitConfiguration,
    time: (@Sendable () -> Int64)? = nil
  ) -> CircuitBreaker {
    let store = RedisCircuitStore(
      client: client, name: "flex", prefix: "cortex:", time: { time?() })
    return CircuitBreaker(configuration, store: store, timeout: .seconds(60), logger: .silent)
  }

  @Test(arguments: RedisKind.allCases)
  func concurrentCallersGetOneProbe(kind: RedisKind) async throws {
    try await withCircuitRedis(kind, clients: 2) { redis in
      let now = Mutex<Int64>(1_700_000_000_000)
      let breakers = redis.clients.map { client in
        breaker(client, CircuitConfiguration()) { now.withLock { $0 } }
      }
      try await breakers[0].fail(times: 2)
      try await breakers[1].fail(times: 1)
      for round in 0..<Soak.size(4, soaking: 20) {
        #expect(await probes(breakers).isEmpty)
        now.withLock { $0 += 60_000 }
        let tickets = await probes(breakers)
        try #require(tickets.count == 1)
        // Fail the probe, so that the circuit reopens.
        await breakers[round % 2].report(tickets[0], .failure)
      }
      now.withLock { $0 += 60_000 }
      let ticket = try #require(await probes(breakers).first)
      await breakers[0].report(ticket, success)
      for breaker in breakers { #expect(try await !breaker.ticket().isProbe) }
    }
  }

  /// Calls `admit()` 40 times concurrently and returns the tickets.
  private func probes(_ breakers: [CircuitBreaker]) async -> [CircuitBreaker.Ticket] {
    await withTaskGroup(of: CircuitBreaker.Ticket?.self) { group in
      for number in 0..<40 {
        group.addTask { await breakers[number % breakers.count].admit().ticket }
      }
      return await group.reduce(into: []) { $0 += $1.map { [$0] } ?? [] }
    }
  }

  @Test func usesTheServerClock() async throws {
    try await withCircuitRedis(clients: 2) { redis in
      var configuration = CircuitConfiguration()
      configuration.openDuration = .milliseconds(50)
      configuration.probeLease = .seconds(3600)
      let breakers = redis.clients.map { breaker($0, configuration) }
      try await breakers[0].fail(times: 3)
      try await waitUntil("it is half-open") { await breakers[1].currentState() == .halfOpen }
      let tickets = await probes(breakers)
      #expect(tickets.map(\.isProbe) == [true])
    }
  }

  @Test func deadProbeLosesItsLease() async throws {
    try await withCircuitRedis(clients: 2) { redis in
      var configuration = CircuitConfiguration()
      configuration.openDuration = .milliseconds(1)
      configuration.probeLease = .milliseconds(100)
      let (dead, other) = (
        breaker(redis.clients[0], configuration), breaker(redis.clients[1], configuration)
      )
      try await dead.fail(times: 3)
      let first = Mutex<CircuitBreaker.Ticket?>(nil)
      try await waitUntil("there is a probe") {
        let ticket = await dead.admit().ticket
        first.withLock { $0 = ticket }
        return ticket?.isProbe == true
      }
      let second = Mutex<CircuitBreaker.Ticket?>(nil)
      try await waitUntil("its place is free") {
        let ticket = await other.admit().ticket
        second.withLock { $0 = ticket }
        return ticket?.isProbe == true
      }
      // The late report of the expired probe is ignored.
      await dead.report(try #require(first.withLock { $0 }), success)
      #expect(await other.currentState() == .halfOpen)
      await other.report(try #require(second.withLock { $0 }), success)
      #expect(await dead.currentState() == .closed)
    }
  }

  @Test func keysHaveThePrefixAHashTagAndATTL() async throws {
    try await withCircuitRedis { redis in
      let breaker = breaker(redis.clients[0], CircuitConfiguration())
      await breaker.report(try breaker.ticket(), success)
      try await breaker.fail(times: 1)
      let keys = try await redis.send(RESPCommand("KEYS", "*")).array?.compactMap(\.string) ?? []
      #expect(Set(keys) == ["cortex:{circuit:flex}:state", "cortex:{circuit:flex}:latencies"])
      for key in keys {
        let ttl = try await redis.send(RESPCommand("PTTL", .string(key))).integer ?? 0
        #expect((86_400_000...172_800_000).contains(ttl))
      }
    }
  }

  @Test func corruptKeysDoNotCrash() async throws {
    try await withCircuitRedis { redis in
      let store = RedisCircuitStore(client: redis.clients[0], name: "flex")
      _ = try await redis.send(RESPCommand("SET", .string(store.keys[0]), "text"))
      let error = await #expect(throws: CircuitStoreError.self) {
        try await store.apply(.admit, CircuitConfiguration(), timeout: .seconds(60))
      }
      #expect(error?.kind == .unavailable)
      _ = try await redis.send(RESPCommand("DEL", .string(store.keys[0])))
      let junk = ["era", "x", "opened", "y", "probe", "-", "failures", "a b", "calls", ":::"]
      _ = try await redis.send(
        RESPCommand("HSET", arguments: ([store.keys[0]] + junk).map { .string($0) }))
      let reply = try await store.apply(
        .report(epoch: 0, .failure), CircuitConfiguration(), timeout: .seconds(60))
      #expect(reply.decision == .accepted && reply.state == .closed)
    }
  }
}
