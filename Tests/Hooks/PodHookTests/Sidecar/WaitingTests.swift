import Coordination
import ServiceLifecycle
import Testing

@testable import PodHook

@Suite(.timeLimit(.minutes(2))) struct WaitingTests {
  /// No time passes: a release is what opens the next gate, not the next question.
  @Test func aReleaseOpensTheGateOfTheFirstInLine() async throws {
    let first = Keeping(token: Token("first"), uid: "uid-1")
    let other = try await first.occupy(ttl: .seconds(300))
    let second = Keeping(token: Token("second"), uid: "uid-2", beside: first)
    _ = try await first.run { firstGroup async throws in
      await first.time.settle()
      _ = try await second.run { secondGroup async throws in
        await first.time.settle(2)
        let line = try await first.store.inspect(Keeping.key, podUID: nil, deadline: .zero).line
        #expect(line.map(\.podUID) == ["uid-1", "uid-2"])
        #expect(second.logs.lines.contains { $0.contains("ahead=1") })

        first.store.memory.giveBack(Keeping.key, token: other, podUID: "other-uid")
        while !first.isReady { await Task.yield() }
        #expect(!second.isHeld)
        await firstGroup.triggerGracefulShutdown()
        while !second.isReady { await Task.yield() }
        await secondGroup.triggerGracefulShutdown()
      }
    }
    #expect(try await first.owner() == nil)
  }

  @Test func whoStopsWaitingLeavesTheLine() async throws {
    let keeping = Keeping()
    try await keeping.occupy(ttl: .seconds(300))
    _ = try await keeping.run { group async throws in
      await keeping.time.settle()
      await group.triggerGracefulShutdown()
    }
    let snapshot = try await keeping.store.inspect(Keeping.key, podUID: nil, deadline: .zero)
    #expect(snapshot.line.isEmpty && snapshot.owner != nil)
  }
}
