import Core
import TestSupport
import Testing

@testable import Kubernetes

@Suite(.timeLimit(.minutes(2))) struct WorkQueueTests {
  private let time = ManualTime()
  /// The keys whose runs have begun, in order. A key is `NAMESPACE/NAME`.
  private let started = Observed<[String]>([])
  private let isReleased = Observed(false)
  private let queue: WorkQueue<String>

  init() { queue = WorkQueue(time: time) { String($0.prefix { $0 != "/" }) } }

  /// Runs the queue during `body`. Keys that contain `slow` end only once they are released.
  private func run(
    delay: @escaping @Sendable (String) -> Duration? = { _ in nil }, _ body: () async throws -> Void
  ) async throws {
    try await withThrowingTaskGroup(of: Void.self) { [queue, started, isReleased, time] group in
      group.addTask {
        try await queue.run { key in
          let dueAt = delay(key).map { time.now + $0 }
          started.update { $0.append(key) }
          if key.contains("slow") { try? await isReleased.first { $0 ? () : nil } }
          return dueAt
        }
      }
      defer { group.cancelAll() }
      try await body()
    }
  }

  private func wait(for key: String, count: Int = 1) async throws {
    try await started.first { keys in keys.count { $0 == key } >= count ? () : nil }
  }

  @Test func repeatsDuringARunCauseOneMoreRunAfterIt() async throws {
    try await run {
      queue.add("slow/a")
      try await wait(for: "slow/a")
      for _ in 1...5 { queue.add("slow/a") }
      queue.add("other/a")
      try await wait(for: "other/a")
      #expect(started.current == ["slow/a", "other/a"])
      isReleased.update { $0 = true }
      try await wait(for: "slow/a", count: 2)
      queue.add("other/b")
      try await wait(for: "other/b")
      #expect(started.current.count == 4)
    }
  }

  @Test func aNamespacesBacklogDoesNotDelayAnother() async throws {
    for number in 0..<1000 { queue.add("slow/\(number)") }
    queue.add("other/a")
    try await run {
      try await wait(for: "other/a")
      try await started.first { $0.count > WorkQueue<String>.workersPerNamespace ? () : nil }
      #expect(started.current.count == WorkQueue<String>.workersPerNamespace + 1)
      isReleased.update { $0 = true }
      try await started.first { $0.count == 1001 ? () : nil }
    }
  }

  @Test func aKeyRunsAgainWhenItIsDue() async throws {
    try await run(delay: { _ in .milliseconds(200) }) {
      queue.add("a/a")
      await time.settle()
      time.advance(by: .milliseconds(199))
      queue.add("b/a")
      try await wait(for: "b/a")
      #expect(started.current == ["a/a", "b/a"])
      time.advance(by: .milliseconds(1))
      try await wait(for: "a/a", count: 2)
    }
  }

  @Test func theManyPollsOfANamespaceAreSpacedAndThoseOfAnotherAreNot() async throws {
    let polls = (0..<300).map { "big/\($0)" } + ["small/a"]
    // Once these occupy all workers of their namespaces, every poll has ended and has its timer.
    let barriers = (0..<WorkQueue<String>.workersPerNamespace).flatMap {
      ["big/slow-\($0)", "small/slow-\($0)"]
    }
    let keys = polls + barriers
    for key in keys { queue.add(key) }
    try await run(delay: { polls.contains($0) && !isReleased.current ? .seconds(1) : nil }) {
      try await started.first { $0.count == keys.count ? () : nil }
      isReleased.update { $0 = true }
      time.advance(by: .seconds(1))
      try await wait(for: "small/a", count: 2)
      try await started.first { $0.count >= keys.count + 101 ? () : nil }
      #expect(started.current.count == keys.count + 101)
      time.advance(by: .seconds(3))
      try await started.first { $0.count == keys.count + polls.count ? () : nil }
    }
  }
}
