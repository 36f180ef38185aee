import LocalServers
import TestSupport
import Testing

@testable import Gateway

@Suite(.timeLimit(.minutes(5))) struct CircuitOutageTests {
  @Test func stoppedOrPausedServerBlocksNoCall() async throws {
    try await withCircuitRedis { redis in
      let logs = LogLines()
      let breaker = CircuitBreaker(
        store: RedisCircuitStore(client: redis.clients[0], name: "flex"),
        timeout: .milliseconds(100), retryDelay: .milliseconds(50), logger: logs.logger)
      // On a busy machine the first commands may time out, so poll.
      try await waitUntil("the server knows of a failure") {
        guard let ticket = await breaker.admit().ticket, ticket.sharedEpoch != nil else {
          return false
        }
        await breaker.report(ticket, .failure)
        return try await redis.hash("cortex:{circuit:flex}:state")["failures"]?.isEmpty == false
      }
      try await redis.server.pause()
      try await withDeadline(.seconds(60), "1000 calls are admitted") {
        for _ in 0..<1000 { _ = await breaker.admit() }
      }
      #expect(
        logs.all.contains { $0.hasPrefix("warning: The circuit breaker store is unavailable") })
      redis.server.resume()
      try await waitUntil("it is shared again") {
        await breaker.admit().ticket?.sharedEpoch != nil
      }

      try await redis.server.kill()
      try await waitUntil("it goes on alone") {
        let admission = await breaker.admit()
        return admission.ticket.map { $0.sharedEpoch == nil } ?? true
      }
      try await redis.server.restart()
      try await waitUntil("it is shared again") {
        await breaker.admit().ticket?.sharedEpoch != nil
      }
      #expect(logs.all.last == "info: The circuit breaker store has recovered")
    }
  }

  @Test func dataLossClosesTheCircuit() async throws {
    try await withCircuitRedis { redis in
      let breaker = CircuitBreaker(
        store: RedisCircuitStore(client: redis.clients[0], name: "flex"), timeout: .seconds(60),
        retryDelay: .milliseconds(10), logger: .silent)
      try await breaker.fail(times: 3)
      #expect(await breaker.currentState() == .open)
      try await redis.server.restart(empty: true)
      try await waitUntil("the restarted server is asked") {
        await breaker.admit().ticket?.sharedEpoch != nil
      }
      #expect(breaker.state == .closed)
      // It then works like a new circuit.
      try await breaker.fail(times: 3)
      #expect(await breaker.currentState() == .open)
    }
  }
}
