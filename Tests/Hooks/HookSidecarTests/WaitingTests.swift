import Coordination
import Core
import GrantFile
import PodContract
import ServiceLifecycle
import TestSupport
import Testing

@testable import HookSidecar
@testable import HookTestSupport

@Suite(.timeLimit(.minutes(2))) struct WaitingTests {
  /// The clock does not advance, so a notification opens the gate, not a poll.
  @Test func releaseOpensTheFirstWaitersGate() async throws {
    let first = LockSidecarFixture(token: Token("first"), uid: "uid-1")
    let other = try await first.occupy(ttl: .seconds(300))
    let second = LockSidecarFixture(token: Token("second"), uid: "uid-2", beside: first)
    try await first.run { firstGroup async throws in
      await first.time.settle()
      try await second.whileRunning { () async throws in
        await first.time.settle(2)
        let waiters = try await first.store.inspect(
          LockSidecarFixture.key, deadline: .zero
        ).waiters
        #expect(waiters.map(\.podUID) == ["uid-1", "uid-2"])
        #expect(second.logs.lines.contains { $0.contains("ahead=1") })
        #expect(first.supervisors.published.isEmpty && second.supervisors.published.isEmpty)

        first.store.memory.releaseInBackground(
          LockSidecarFixture.key, token: other, podUID: "other-uid")
        try await first.sidecar.status.waitForGate()
        #expect(first.isReady && !second.isHeld)
        await firstGroup.triggerGracefulShutdown()
        try await second.sidecar.status.waitForGate()
        #expect(second.isReady)
      }
    }
    #expect(try await first.owner() == nil)
  }

  @Test func lockIsHeldSinceTheAttemptThatSucceeded() async throws {
    let time = ManualTime()
    let fixture = LockSidecarFixture(time: time)
    fixture.store.fail(.acquire)
    try await fixture.whileRunning { () async throws in
      await time.settle()
      fixture.store.recover()
      time.advance(by: .seconds(20))
      try await fixture.sidecar.status.waitForGate()
      let holder = try await fixture.owner()?.record.holder
      #expect(holder?.since == time.unixSeconds)
    }
  }

  @Test func permitIsHeldSinceTheEndOfTheWait() async throws {
    let time = ManualTime()
    let fixture = PermitSidecarFixture(
      length: 1, time: time)
    let others = try await fixture.queue.occupy(length: 1)
    try await fixture.whileRunning { () async throws in
      await time.settle()
      time.advance(by: .seconds(20))
      await time.settle()
      fixture.queue.releaseOccupied(others[0], of: 1)
      try await fixture.sidecar.status.waitForGate()
      let holder = try await fixture.own().first?.holder
      #expect(holder?.since == time.unixSeconds)
    }
  }

  @Test func stoppedWaiterLeavesTheWaitQueue() async throws {
    let fixture = LockSidecarFixture()
    try await fixture.occupy(ttl: .seconds(300))
    try await fixture.whileRunning { await fixture.time.settle() }
    let snapshot = try await fixture.store.inspect(
      LockSidecarFixture.key, deadline: .zero)
    #expect(snapshot.waiters.isEmpty && snapshot.owner != nil)
  }

  @Test func aTerminatingWaiterLeavesTheFreeLockAlone() async throws {
    let fixture = LockSidecarFixture()
    try await fixture.occupy(ttl: .seconds(5))
    try await fixture.whileRunning { () async throws in
      await fixture.time.settle()
      fixture.supervisors.isTerminating = true
      await fixture.time.step(3)
      let lock = try await fixture.store.inspect(
        LockSidecarFixture.key, deadline: fixture.time.now + .seconds(1))
      #expect(lock.owner == nil && lock.waiters.isEmpty && fixture.supervisors.published.isEmpty)
    }
  }

  /// The Pod has lost its lock, and one application is still stopping while another one waits.
  @Test func afterSIGTERMAWaiterStartsNoApplication() async throws {
    let fixture = LockSidecarFixture()
    try await fixture.occupy(ttl: .seconds(5))
    try await fixture.run { group async throws in
      await fixture.time.settle()
      fixture.supervisors.hasRunningApplication = true
      await group.triggerGracefulShutdown()
      await fixture.time.settle(2)
      fixture.time.advance(by: .seconds(6))
      await fixture.time.settle(2)
      #expect(try await fixture.owner() == nil && fixture.supervisors.published.isEmpty)
      fixture.supervisors.hasRunningApplication = false
      fixture.time.advance(by: .milliseconds(10))
    }
  }
}
