import Core
import TestSupport
import Testing

@testable import Accounting

/// Compares the in-memory store with an exact model.
@Suite struct ExactWindowTests {
  @Test(arguments: 1...UInt64(Soak.size(10, soaking: 40)))
  func tokenCountsForItsIntervalPlusAtMostOneBucket(seed: UInt64) async throws {
    // Some intervals are a multiple of the bucket count, and some are not.
    let interval = Duration.milliseconds([60_000, 61_234, 3_600_000, 100, 59][Int(seed % 5)])
    let limit = TokenLimit(tokens: 1000, interval: interval)
    let fixture = StoreFixture()
    var schedule = Schedule(seed: seed, limit: limit)
    var runner = ScheduleRunner(fixture, limit)
    var model = ExactModel()
    for step in 0..<600 {
      let next = schedule.next()
      let known = runner.reservations
      let outcome = try await runner.run(next)
      let now = fixture.time.now.inMilliseconds
      let index = "seed \(seed), step \(step): \(next)"

      // The model's values before the step.
      let held = model.held(now: now)
      let least = model.used(in: limit.windowMilliseconds, now: now)
      let most = model.used(in: limit.windowMilliseconds + limit.bucketMilliseconds, now: now)
      switch next {
      case .advance: continue
      case .admit(_, let tokens, let worstCase, let sharedRest, let holdFor):
        let need = max(1, tokens ?? 1)
        if runner.reservations.count > known.count {
          #expect(held + need <= min(limit.tokens - least, sharedRest), "\(index)")
          let rest = min(limit.tokens - (try #require(outcome.status)).used, sharedRest)
          model.admitted(
            runner.reservations[known.count], tokens: max(need, min(worstCase, (rest + 7) / 8)),
            until: now + holdFor.clampedMilliseconds)
        } else if outcome.retryAfter != nil {
          #expect(held + need > min(limit.tokens - most, sharedRest), "\(index)")
        } else {
          #expect(need > limit.tokens, "\(index)")
        }
      case .settle(let back, let fraction):
        guard let before = known.dropLast(back).last else { continue }
        model.settled(before, used: before.tokens * fraction / 100, now: now)
      case .renew(let back, let holdFor):
        guard let before = known.dropLast(back).last else { continue }
        model.renewed(before, until: now + holdFor.clampedMilliseconds, now: now)
        continue
      }

      let status = try #require(outcome.status)
      #expect(status.held == model.held(now: now), "\(index)")
      #expect(status.used >= model.used(in: limit.windowMilliseconds, now: now), "\(index)")
      #expect(
        status.used
          <= model.used(in: limit.windowMilliseconds + limit.bucketMilliseconds, now: now),
        "\(index)")
    }
  }

  @Test(arguments: 1...UInt64(Soak.size(4, soaking: 20)))
  func noIntervalExceedsTheLimitIfEstimatesHold(seed: UInt64) async throws {
    let limit = TokenLimit(tokens: 500, interval: .seconds(60))
    let fixture = StoreFixture()
    var random = SeededRandom(seed: seed)
    var charges: [(time: Duration, tokens: Int)] = []
    var open: [TokenReservation] = []
    for _ in 0..<1500 {
      try await fixture.advance(by: .milliseconds(Int.random(in: 0...700, using: &random)))
      let estimate = Int.random(in: 0...40, using: &random)
      if let reservation = try await fixture.admit("ann", limit, estimate).reservation {
        open.append(reservation)
      }
      if Bool.random(using: &random), let reservation = open.popLast() {
        let used = Int.random(in: 0...reservation.tokens, using: &random)
        _ = try await fixture.settle(reservation, used)
        charges.append((fixture.time.now, used))
      }
    }
    // Every interval that ends with a charge.
    for (index, charge) in charges.enumerated() {
      let used = charges[...index].reversed().prefix { $0.time > charge.time - limit.interval }
        .reduce(0) { $0 + $1.tokens }
      #expect(used <= limit.tokens)
    }
    #expect(charges.reduce(0) { $0 + $1.tokens } > 4 * limit.tokens)
  }
}
