import Coordination
import Core
import Logging
import PodContract
import ServiceLifecycle
import TestSupport
import Testing

@testable import HookTestSupport

@Suite("Controller: leader election", .timeLimit(.minutes(2)))
struct LeaderElectionTests {
  private let time = ManualTime()
  private let store: ScriptedStore
  private let leading = Observed<[String]>([])
  private let logger = Logger(label: "test") { _ in SwiftLogNoOpLogHandler() }

  init() { store = ScriptedStore(time: time) }

  private func run(_ name: String) async throws {
    let election = LeaderElection(
      store, of: "hook", candidate: name, time: time, logger: logger)
    let leading = leading
    let time = time
    try await election.run {
      leading.update { $0.append(name) }
      defer { leading.update { $0.removeAll { $0 == name } } }
      try await time.sleep(for: .seconds(1_000_000))
    }
  }

  @Test("Another replica takes over when the leader stops")
  func successor() async throws {
    try await withThrowingTaskGroup(of: Void.self) { group in
      defer { group.cancelAll() }
      try await withThrowingTaskGroup(of: Void.self) { first in
        first.addTask { try await self.run("a") }
        _ = try await leading.first { $0 == ["a"] ? true : nil }
        group.addTask { try? await self.run("b") }
        // Three sleepers: the leader's work, its renewal, and the other candidate.
        await time.settle(3)
        for _ in 0..<20 {
          time.advance(by: .seconds(1))
          await time.settle(3)
        }
        #expect(leading.current == ["a"])
        first.cancelAll()
      }
      while leading.current != ["b"] {
        await time.settle()
        time.advance(by: .seconds(1))
        await Task.yield()
      }
    }
  }

  @Test(arguments: [("a", ["a"]), ("b", []), ("", [])])
  func onlyARestartedLeaderDoesNotWaitForItsEarlierLock(dead: String, leaders: [String])
    async throws
  {
    let key = NamespacedKey(namespace: "_reaper", key: "hook")
    let holder = Holder(pod: dead, podUID: "earlier", since: time.unixSeconds)
    _ = try await store.acquire(
      key, as: holder, ttl: .seconds(15), deadline: time.now + .seconds(1))
    await withDiscardingTaskGroup { group in
      group.addTask { try? await self.run(dead.isEmpty ? "" : "a") }
      // A leader has two sleepers, and a candidate has one.
      await time.settle(leaders.count + 1)
      #expect(leading.current == leaders)
      group.cancelAll()
    }
  }

  @Test("A leader that cannot renew stops before another can be elected")
  func partitionedLeaderStepsDown() async throws {
    try await withThrowingTaskGroup(of: Void.self) { group in
      defer { group.cancelAll() }
      group.addTask { try? await self.run("a") }
      _ = try await leading.first { $0 == ["a"] ? true : nil }
      await time.settle(2)
      let start = time.now
      store.script.fail([.extend, .acquire])
      for _ in 0..<3 {
        time.advance(by: .seconds(3))
        await time.settle(2)
      }
      #expect(leading.current == ["a"])
      time.advance(by: .seconds(3))
      _ = try await leading.first { $0.isEmpty ? true : nil }
      // Its lock lives for 15 s.
      #expect(time.now - start < .seconds(15))
    }
  }
}
