import Testing

@testable import ChromiumServer

@Suite struct SessionGateTests {
  private func waiting(_ count: Int, at gate: SessionGate) async {
    while gate.counts.waiting != count { await Task.yield() }
  }

  @Test func theFirstToComeIsTheFirstToGetIn() async throws {
    let gate = SessionGate(concurrency: 1, queue: 3)
    try await gate.enter()
    try await withThrowingTaskGroup(of: Int.self) { group in
      for number in 1...3 {
        group.addTask {
          try await gate.enter()
          return number
        }
        await waiting(number, at: gate)
      }
      await #expect(throws: SessionRefusal.full) { try await gate.enter() }
      for number in 1...3 {
        gate.leave()
        let next = try await group.next()
        #expect(next == number)
      }
    }
    gate.leave()
    #expect(gate.counts == (0, 0))
  }

  @Test func whoGivesUpLeavesTheQueue() async throws {
    let gate = SessionGate(concurrency: 1, queue: 1)
    try await gate.enter()
    await withTaskGroup(of: Void.self) { group in
      group.addTask { await #expect(throws: CancellationError.self) { try await gate.enter() } }
      await waiting(1, at: gate)
      group.cancelAll()
    }
    #expect(gate.counts == (1, 0))
    await #expect(throws: SessionRefusal.waitedTooLong) {
      try await gate.enter(until: .now + .milliseconds(1))
    }
    #expect(gate.counts == (1, 0))
  }

  @Test func whoIsCancelledDidNotWaitTooLong() async throws {
    let gate = SessionGate(concurrency: 1, queue: 1)
    try await gate.enter()
    await withTaskGroup(of: Void.self) { group in
      group.addTask {
        await #expect(throws: SessionRefusal.cancelled) {
          try await gate.enter(until: .now + .seconds(600))
        }
      }
      await waiting(1, at: gate)
      group.cancelAll()
    }
  }

  /// No place is lost, however deadlines and places meet.
  @Test func placesAreNeitherLostNorMade() async throws {
    let gate = SessionGate(concurrency: 3, queue: 1000)
    await withTaskGroup(of: Void.self) { group in
      for number in 0..<300 {
        group.addTask {
          let patience = Duration.microseconds(number * 1009 % 3000)
          guard (try? await gate.enter(until: .now + patience)) != nil else { return }
          #expect(gate.counts.active <= 3)
          await Task.yield()
          gate.leave()
        }
      }
    }
    #expect(gate.counts == (0, 0))
  }

  @Test func newLimitsHoldForThoseWhoWait() async throws {
    let gate = SessionGate(concurrency: 1, queue: 2)
    try await gate.enter()
    try await withThrowingTaskGroup(of: Void.self) { group in
      for number in 1...2 {
        group.addTask { try await gate.enter() }
        await waiting(number, at: gate)
      }
      gate.update(concurrency: 3, queue: 0)
      try await group.waitForAll()
    }
    #expect(gate.counts == (3, 0))
    await #expect(throws: SessionRefusal.full) { try await gate.enter() }
    // Nobody has to leave.
    gate.update(concurrency: 1, queue: 1)
    gate.leave()
    gate.leave()
    #expect(gate.counts == (1, 0))
  }

  @Test func aClosedGateLetsNobodyIn() async throws {
    let gate = SessionGate(concurrency: 1, queue: 1)
    try await gate.enter()
    await withTaskGroup(of: Void.self) { group in
      group.addTask {
        await #expect(throws: SessionRefusal.stopping) { try await gate.enter() }
      }
      await waiting(1, at: gate)
      gate.close()
    }
    await #expect(throws: SessionRefusal.stopping) { try await gate.enter() }
  }
}
