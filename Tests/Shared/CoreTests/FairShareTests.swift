import Core
import TestSupport
import Testing

@Suite(.timeLimit(.minutes(1))) struct FairShareTests {
  /// Operations that run until the test ends them. The letter that a name starts with is its key.
  private struct Operations: Sendable {
    let time: ManualTime
    let share: FairShare
    let started = Observed<[String]>([])
    let throttled = Observed<[String]>([])
    private let ended = Observed<Set<String>>([])

    init(slots: Int, waitingPerKey: Int = 10) {
      time = ManualTime()
      share = FairShare("reads", slots: slots, waitingPerKey: waitingPerKey, time: time)
    }

    func run(_ name: String, isUrgent: Bool = false) async {
      do {
        try await share.run(
          for: String(name.prefix(1)), isUrgent: isUrgent, deadline: time.now + .seconds(4)
        ) {
          started.update { $0.append(name) }
          _ = try await ended.first { $0.contains(name) ? true : nil }
        }
      } catch {
        if error is FairShare.Throttled { throttled.update { $0.append(name) } }
      }
    }

    func end(_ name: String) { ended.update { _ = $0.insert(name) } }

    /// Waits until that many operations have started, and returns their names.
    @discardableResult
    func started(_ count: Int) async throws -> [String] {
      try await started.first { $0.count >= count ? $0 : nil }
    }
  }

  @Test func aBusyKeyLeavesSlotsForOthersUpToTheTotal() async throws {
    let operations = Operations(slots: 4)
    try await withThrowingTaskGroup(of: Void.self) { group in
      defer { group.cancelAll() }
      for name in ["a1", "a2", "a3"] { group.addTask { await operations.run(name) } }
      try await operations.started(2)
      await operations.time.settle(1)
      for name in ["b1", "c1"] { group.addTask { await operations.run(name) } }
      try await operations.started(4)
      group.addTask { await operations.run("d1") }
      await operations.time.settle(2)
      operations.end("b1")
      #expect(try await operations.started(5).last == "d1")
    }
  }

  @Test func aSecondKeyGetsAQuarterOfTheSlotsAndAThirdGetsOne() async throws {
    let operations = Operations(slots: 16)
    try await withThrowingTaskGroup(of: Void.self) { group in
      defer { group.cancelAll() }
      for (key, running, waiting) in [("a", 8, 2), ("b", 12, 8), ("c", 13, 17)] {
        for number in 1...10 { group.addTask { await operations.run("\(key)\(number)") } }
        await operations.time.settle(waiting)
        let started = try await operations.started(running)
        #expect(started.count == running)
      }
    }
  }

  @Test func keysTakeTurnsAndUrgencyCountsOnlyWithinAKey() async throws {
    let operations = Operations(slots: 1)
    try await withThrowingTaskGroup(of: Void.self) { group in
      defer { group.cancelAll() }
      group.addTask { await operations.run("a0") }
      try await operations.started(1)
      for (index, name) in ["a1", "b1", "a2!", "a3!", "b2"].enumerated() {
        group.addTask { await operations.run(name, isUrgent: name.hasSuffix("!")) }
        await operations.time.settle(index + 1)
        operations.end(name)
      }
      operations.end("a0")
      #expect(try await operations.started(6) == ["a0", "a2!", "b1", "a3!", "b2", "a1"])
    }
  }

  @Test func aFullQueueRefusesOnlyOrdinaryOperationsOfItsKey() async throws {
    let operations = Operations(slots: 1, waitingPerKey: 1)
    try await withThrowingTaskGroup(of: Void.self) { group in
      defer { group.cancelAll() }
      group.addTask { await operations.run("a0") }
      try await operations.started(1)
      group.addTask { await operations.run("a1") }
      await operations.time.settle(1)
      let error = await #expect(throws: FairShare.Throttled.self) {
        try await operations.share.run(for: "a", deadline: .seconds(9999)) {}
      }
      #expect(error?.description == "a has too many reads in progress; try again in a second")
      group.addTask { await operations.run("a2", isUrgent: true) }
      group.addTask { await operations.run("b1") }
      await operations.time.settle(3)
      #expect(operations.throttled.current.isEmpty)
    }
  }

  @Test(arguments: [true, false])
  func aWaitThatEndsFreesItsPlace(isCancelled: Bool) async throws {
    let operations = Operations(slots: 1, waitingPerKey: 1)
    try await withThrowingTaskGroup(of: Void.self) { group in
      defer { group.cancelAll() }
      group.addTask { await operations.run("a0") }
      try await operations.started(1)
      await withTaskGroup(of: Void.self) { waiter in
        waiter.addTask { await operations.run("a1") }
        await operations.time.settle(1)
        // A quarter of the time is left then.
        if isCancelled { waiter.cancelAll() } else { operations.time.advance(by: .seconds(3)) }
      }
      #expect(operations.throttled.current == ["a1"])
      group.addTask { await operations.run("a2") }
      await operations.time.settle(1)
      operations.end("a0")
      #expect(try await operations.started(2) == ["a0", "a2"])
    }
  }

  @Test func aBurstOfOneKeyNeedsNoTimeToPass() async throws {
    let time = ManualTime()
    let share = FairShare("reads", slots: 8, waitingPerKey: 500, time: time)
    let counts = Observed((running: 0, most: 0, done: 0))
    try await withThrowingDiscardingTaskGroup { group in
      for _ in 0..<500 {
        group.addTask {
          try await share.run(for: "a", deadline: time.now + .seconds(1)) {
            counts.update {
              $0.running += 1
              $0.most = max($0.most, $0.running)
            }
            await Task.yield()
            counts.update {
              $0.running -= 1
              $0.done += 1
            }
          }
        }
      }
    }
    #expect(counts.current.done == 500 && counts.current.most <= 4)
  }
}
