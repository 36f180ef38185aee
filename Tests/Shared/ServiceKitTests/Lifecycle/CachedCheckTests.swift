import ServiceKit
import TestSupport
import Testing

@Suite(.timeLimit(.minutes(2))) struct CachedCheckTests {
  @Test func checksOncePerInterval() async {
    let clock = ManualTime()
    let requested = Collected<Int>()
    let check = CachedCheck(
      HealthCheck("store") {
        requested.append(0)
        return requested.all.count == 1 ? .unhealthy("down") : .healthy
      }, interval: .seconds(1), time: clock)
    #expect(await check.health() == .unhealthy("down"))
    clock.advance(by: .milliseconds(999))
    #expect(await check.health() == .unhealthy("down"))
    clock.advance(by: .milliseconds(1))
    #expect(await check.healthCheck() == .healthy)
    #expect(requested.all.count == 2)
  }

  @Test func servesAStaleResultForALimitedTime() async {
    let clock = ManualTime()
    let requested = Collected<Int>()
    let (gate, open) = AsyncStream.makeStream(of: Void.self)
    let check = CachedCheck(
      HealthCheck("store") {
        requested.append(0)
        if requested.all.count > 1 { for await _ in gate { break } }
        return .healthy
      }, interval: .seconds(1), maximumStaleness: .seconds(5), time: clock)
    #expect(await check.health() == .healthy)
    clock.advance(by: .seconds(2))
    async let hanging = check.health()
    _ = await requested.first(2)
    #expect(await check.health() == .healthy)
    clock.advance(by: .seconds(5))
    #expect(await check.health() == .unhealthy("no result yet"))
    open.yield()
    #expect(await hanging == .healthy)
    #expect(await check.health() == .healthy)
  }

  @Test func readinessNamesTheFirstCheckThatFails() async {
    let healthy = HealthCheck("a") { .healthy }
    #expect(await Readiness(checks: [healthy]).health() == .healthy)
    let readiness = Readiness(checks: [
      healthy, HealthCheck("b") { .unhealthy("no quorum") },
      HealthCheck("c") { .unhealthy("other") },
    ])
    #expect(await readiness.health() == .unhealthy("b: no quorum"))
    readiness.stop()
    #expect(readiness.isStopping)
    #expect(await readiness.health() == .unhealthy("shutting down"))
  }
}
