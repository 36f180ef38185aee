import Coordination
import Core
import ServiceLifecycle
import TestSupport
import Testing

@testable import PodHook

@Suite(.timeLimit(.minutes(2))) struct WaitingTests {
  /// The clock does not advance, so a notification opens the gate, not a poll.
  @Test func releaseOpensTheFirstWaitersGate() async throws {
    let first = LockSidecarFixture(token: Token("first"), uid: "uid-1")
    let other = try await first.occupy(ttl: .seconds(300))
    let second = LockSidecarFixture(token: Token("second"), uid: "uid-2", beside: first)
    _ = try await first.run { firstGroup async throws in
      await first.time.settle()
      _ = try await second.run { secondGroup async throws in
        await first.time.settle(2)
        let waiters = try await first.store.inspect(
          LockSidecarFixture.key, podUID: nil, deadline: .zero
        ).waiters
        #expect(waiters.map(\.podUID) == ["uid-1", "uid-2"])
        #expect(second.logs.lines.contains { $0.contains("ahead=1") })

        first.store.memory.releaseInBackground(
          LockSidecarFixture.key, token: other, podUID: "other-uid")
        try await first.sidecar.status.waitForGate()
        #expect(first.isReady && !second.isHeld)
        await firstGroup.triggerGracefulShutdown()
        try await second.sidecar.status.waitForGate()
        #expect(second.isReady)
        await secondGroup.triggerGracefulShutdown()
      }
    }
    #expect(try await first.owner() == nil)
  }

  @Test func lockIsHeldSinceTheAttemptThatSucceeded() async throws {
    let time = ManualTime()
    let fixture = LockSidecarFixture(time: time, wallClock: { Int(time.now.components.seconds) })
    fixture.store.fail(.acquire)
    _ = try await fixture.run { group async throws in
      await time.settle()
      fixture.store.recover()
      time.advance(by: .seconds(20))
      try await fixture.sidecar.status.waitForGate()
      let holder = try await fixture.owner()?.record.holder
      #expect(holder?.since == Int(time.now.components.seconds))
      await group.triggerGracefulShutdown()
    }
  }

  @Test func permitIsHeldSinceTheEndOfTheWait() async throws {
    let time = ManualTime()
    let fixture = PermitSidecarFixture(
      length: 1, time: time, wallClock: { Int(time.now.components.seconds) })
    let others = try await fixture.queue.occupy(length: 1)
    _ = try await fixture.run { group async throws in
      await time.settle()
      time.advance(by: .seconds(20))
      await time.settle()
      fixture.queue.releaseOccupied(others[0], of: 1)
      try await fixture.sidecar.status.waitForGate()
      let holder = try await fixture.own().first?.holder
      #expect(holder?.since == Int(time.now.components.seconds))
      await group.triggerGracefulShutdown()
    }
  }

  @Test func stoppedWaiterLeavesTheWaitQueue() async throws {
    let fixture = LockSidecarFixture()
    try await fixture.occupy(ttl: .seconds(300))
    _ = try await fixture.run { group async throws in
      await fixture.time.settle()
      await group.triggerGracefulShutdown()
    }
    let snapshot = try await fixture.store.inspect(
      LockSidecarFixture.key, podUID: nil, deadline: .zero)
    #expect(snapshot.waiters.isEmpty && snapshot.owner != nil)
  }
}
