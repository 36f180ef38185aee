import Core
import Testing

@Suite struct AsyncSemaphoreTests {
  private func waiting(_ count: Int, at semaphore: AsyncSemaphore) async {
    while semaphore.counts.waiting != count { await Task.yield() }
  }

  @Test func slotsAreGrantedInOrder() async throws {
    let semaphore = AsyncSemaphore(concurrency: 1, queue: 3)
    try await semaphore.acquire()
    try await withThrowingTaskGroup(of: Int.self) { group in
      for number in 1...3 {
        group.addTask {
          try await semaphore.acquire()
          return number
        }
        await waiting(number, at: semaphore)
      }
      await #expect(throws: AsyncSemaphore.Failure.full) { try await semaphore.acquire() }
      for number in 1...3 {
        semaphore.release()
        let next = try await group.next()
        #expect(next == number)
      }
    }
    semaphore.release()
    #expect(semaphore.counts == (0, 0))
  }

  @Test func aWaiterThatGivesUpLeavesTheQueue() async throws {
    let semaphore = AsyncSemaphore(concurrency: 1, queue: 1)
    try await semaphore.acquire()
    await withTaskGroup(of: Void.self) { group in
      group.addTask {
        await #expect(throws: CancellationError.self) { try await semaphore.acquire() }
      }
      await waiting(1, at: semaphore)
      group.cancelAll()
    }
    #expect(semaphore.counts == (1, 0))
    await #expect(throws: AsyncSemaphore.Failure.timedOut) {
      try await semaphore.acquire(until: .now + .milliseconds(1))
    }
    #expect(semaphore.counts == (1, 0))
  }

  @Test func cancellationIsNotReportedAsATimeout() async throws {
    let semaphore = AsyncSemaphore(concurrency: 1, queue: 1)
    try await semaphore.acquire()
    await withTaskGroup(of: Void.self) { group in
      group.addTask {
        await #expect(throws: AsyncSemaphore.Failure.cancelled) {
          try await semaphore.acquire(until: .now + .seconds(600))
        }
      }
      await waiting(1, at: semaphore)
      group.cancelAll()
    }
  }

  /// No slot leaks when timeouts race with releases.
  @Test func slotsAreNeitherLeakedNorDuplicated() async throws {
    let semaphore = AsyncSemaphore(concurrency: 3, queue: 1000)
    await withTaskGroup(of: Void.self) { group in
      for number in 0..<300 {
        group.addTask {
          let timeout = Duration.microseconds(number * 1009 % 3000)
          guard (try? await semaphore.acquire(until: .now + timeout)) != nil else { return }
          #expect(semaphore.counts.active <= 3)
          await Task.yield()
          semaphore.release()
        }
      }
    }
    #expect(semaphore.counts == (0, 0))
  }

  @Test func newLimitsApplyToWaiters() async throws {
    let semaphore = AsyncSemaphore(concurrency: 1, queue: 2)
    try await semaphore.acquire()
    try await withThrowingTaskGroup(of: Void.self) { group in
      for number in 1...2 {
        group.addTask { try await semaphore.acquire() }
        await waiting(number, at: semaphore)
      }
      semaphore.update(concurrency: 3, queue: 0)
      try await group.waitForAll()
    }
    #expect(semaphore.counts == (3, 0))
    await #expect(throws: AsyncSemaphore.Failure.full) { try await semaphore.acquire() }
    // Lowering the limits evicts no client.
    semaphore.update(concurrency: 1, queue: 1)
    semaphore.release()
    semaphore.release()
    #expect(semaphore.counts == (1, 0))
  }

  @Test func aClosedSemaphoreRejectsAllCallers() async throws {
    let semaphore = AsyncSemaphore(concurrency: 1, queue: 1)
    try await semaphore.acquire()
    await withTaskGroup(of: Void.self) { group in
      group.addTask {
        await #expect(throws: AsyncSemaphore.Failure.closed) { try await semaphore.acquire() }
      }
      await waiting(1, at: semaphore)
      semaphore.close()
    }
    await #expect(throws: AsyncSemaphore.Failure.closed) { try await semaphore.acquire() }
  }
}
