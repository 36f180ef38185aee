import Redis
import ServiceKit
import Testing

@testable import Gateway

@Suite struct RedisHealthTests {
  private let outage = RedisError(.notConnected, address: "redis:6379", "connection refused")
  private let refusal = RedisError(.server(code: "WRONGPASS"), address: "redis:6379", "refused")

  /// Returns whether the gateway is ready after each probe. The probes are 20 seconds apart.
  private func readiness(after probes: RedisError?...) -> [Bool] {
    var state = RedisHealth()
    return probes.enumerated().map { index, failure in
      state.record(failure, at: .seconds(20 * index))
      return state.health.isHealthy
    }
  }

  @Test func anOutageMattersOnlyUntilRedisHasWorked() {
    #expect(
      readiness(after: outage, nil, outage, outage, outage) == [false, true, true, true, true])
  }

  @Test func aRefusalMattersOnceItLasts() {
    #expect(
      readiness(after: nil, refusal, refusal, refusal, nil, refusal)
        == [true, true, true, false, true, true])
  }
}
