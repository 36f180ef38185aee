import Testing

@testable import ChromiumServer

@Suite struct SessionLimiterTests {
  private func waiting(_ count: Int, at limiter: SessionLimiter) async {
    while limiter.counts.waiting != count { await Task.yield() }
  }

  @Test func slotsAreGrantedInOrder() async throws {
    let limiter = SessionLimiter(concurrency: 1, queue: 3)
    try await limiter.acquire()
    try await withThrowingTaskGroup(of: Int.self) { group in
      for number in 1...3 {
        group.addTask {
          try await limiter.acquire()
          return number
        }
        await waiting(number, at: limiter)
      }
      await #expect(throws: SessionError.full) { try await limiter.acquire() }
      for number in 1...3 {
        limiter.release()
        let next = try await group.next()
        #expect(next == number)
      }
    }
    limiter.release()
    #expect(limiter.counts == (0, 0))
  }

  @Test func aWaiterThatGivesUpLeavesTheQueue() async throws {
    let limiter = SessionLimiter(concurrency: 1, queue: 1)
    try await limiter.acquire()
    await withTaskGroup(of: Void.self) { group in
      group.addTask {
        await #expect(throws: CancellationError.self) { try await limiter.acquire() }
      }
      await waiting(1, at: limiter)
      group.cancelAll()
    }
    #expect(limiter.counts == (1, 0))
    await #expect(throws: SessionError.queueTimeout) {
      try await limiter.acquire(until: .now + .milliseconds(1))
    }
    #expect(limiter.counts == (1, 0))
  }

  @Test func cancellationIsNotReportedAsATimeout() async throws {
    let limiter = SessionLimiter(concurrency: 1, queue: 1)
    try await limiter.acquire()
    await withTaskGroup(of: Void.self) { group in
      group.addTask {
        await #expect(throws: SessionError.cancelled) {
          try await limiter.acquire(until: .now + .seconds(600))
        }
      }
      await waiting(1, at: limiter)
      group.cancelAll()
    }
  }

  /// No slot leaks when timeouts race with releases.
  @Test func slotsAreNeitherLeakedNorDuplicated() async throws {
    let limiter = SessionLimiter(concurrency: 3, queue: 1000)
    await withTaskGroup(of: Void.self) { group in
      for number in 0..<300 {
        group.addTask {
          let timeout = Duration.microseconds(number * 1009 % 3000)
          guard (try? await limiter.acquire(until: .now + timeout)) != nil else { return }
          #expect(limiter.counts.active <= 3)
          await Task.yield()
          limiter.release()
        }
      }
    }
    #expect(limiter.counts == (0, 0))
  }

  @Test func newLimitsApplyToWaiters() async throws {
    let limiter = SessionLimiter(concurrency: 1, queue: 2)
    try await limiter.acquire()
    try await withThrowingTaskGroup(of: Void.self) { group in
      for number in 1...2 {
        group.addTask { try await limiter.acquire() }
        await waiting(number, at: limiter)
      }
      limiter.update(concurrency: 3, queue: 0)
      try await group.waitForAll()
    }
    #expect(limiter.counts == (3, 0))
    await #expect(throws: SessionError.full) { try await limiter.acquire() }
    // Lowering the limits evicts no client.
    limiter.update(concurrency: 1, queue: 1)
    limiter.release()
    limiter.release()
    #expect(limiter.counts == (1, 0))
  }

  @Test func aClosedLimiterRejectsAllCallers() async throws {
    let limiter = SessionLimiter(concurrency: 1, queue: 1)
    try await limiter.acquire()
    await withTaskGroup(of: Void.self) { group in
      group.addTask {
        await #expect(throws: SessionError.stopping) { try await limiter.acquire() }
      }
      await waiting(1, at: limiter)
      limiter.close()
    }
    await #expect(throws: SessionError.stopping) { try await limiter.acquire() }
  }
}
