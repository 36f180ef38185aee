import Coordination
import ServiceLifecycle
import TestSupport
import Testing

@testable import HookSidecar
@testable import HookTestSupport

/// Deleting a Pod while its sidecar acquires a permit must not leak the permit.
@Suite(.timeLimit(.minutes(2))) struct PermitAcquisitionTests {
  private func expectNothingIsTaken(_ fixture: PermitSidecarFixture) async throws {
    let numbers = try await fixture.queue.numbers()
    #expect(numbers.inFlight == 0)
    #expect(numbers.length == nil || numbers.free == numbers.length)
    #expect(try await fixture.locks.owner(PermitSidecarFixture.key) == nil)
  }

  @Test(arguments: [ScriptedQueue.Operation.reconcile, .pop], [true, false])
  func shutdownDuringThePopLeaksNothing(
    operation: ScriptedQueue.Operation, isGraceful: Bool
  ) async throws {
    let fixture = PermitSidecarFixture()
    fixture.queue.hold(operation)
    try await giveUp(fixture, isGraceful: isGraceful) {
      await fixture.queue.called(operation)
    } then: {
      await fixture.queue.cancelled(operation)
      fixture.queue.unblock()
    }
    try await expectNothingIsTaken(fixture)
  }

  @Test(arguments: [true, false])
  func shutdownDuringLockingLeaksNothing(isGraceful: Bool) async throws {
    let fixture = PermitSidecarFixture()
    fixture.locks.hold(.acquire)
    try await giveUp(fixture, isGraceful: isGraceful) {
      await fixture.locks.called(.acquire)
    } then: {
      await fixture.locks.cancelled(.acquire)
      fixture.locks.unblock()
    }
    try await expectNothingIsTaken(fixture)
  }

  /// Stops the sidecar after `moment` returns. `then` unblocks the store.
  private func giveUp(
    _ fixture: PermitSidecarFixture, isGraceful: Bool, at moment: () async -> Void,
    then: () async -> Void
  ) async throws {
    if isGraceful {
      try await fixture.run { group async throws in
        await moment()
        await group.triggerGracefulShutdown()
        await then()
      }
    } else {
      await withTaskGroup(of: Void.self) { group in
        group.addTask { try? await fixture.sidecar.run() }
        await moment()
        group.cancelAll()
        await then()
      }
    }
  }

  /// The response arrived before the shutdown, so the permit is released normally.
  @Test func aPermitThatArrivesInTimeIsReleased() async throws {
    let fixture = PermitSidecarFixture()
    fixture.queue.hold(.pop)
    try await fixture.whileRunning { () async throws in
      await fixture.queue.called(.pop)
      fixture.queue.unblock()
      await fixture.time.settle()
      #expect(fixture.isReady)
    }
    try await expectNothingIsTaken(fixture)
  }

  // MARK: - Lengths

  /// The Pod's own length was already stored at admission.
  @Test func storedLengthTakesPrecedence() async throws {
    let fixture = PermitSidecarFixture(length: 5)
    try await fixture.queue.occupy(length: 2)
    try await fixture.whileRunning { () async throws in
      await fixture.time.settle()
      #expect(!fixture.isHeld)
      #expect(try await fixture.queue.numbers().length == 2)
    }
  }

  @Test func ownLengthAppliesIfNoneIsStored() async throws {
    let fixture = PermitSidecarFixture(length: 5)
    try await fixture.whileRunning { () async throws in
      await fixture.time.settle()
      #expect(fixture.isReady)
      let numbers = try await fixture.queue.numbers()
      #expect(numbers.length == 5 && numbers.free == 4)
    }
  }

  @Test func raisedLengthAdmitsAWaiter() async throws {
    let fixture = PermitSidecarFixture(length: 1)
    try await fixture.queue.occupy(length: 1)
    try await fixture.whileRunning { () async throws in
      await fixture.time.step(2)
      #expect(!fixture.isHeld)
      try await fixture.queue.settleNow(length: 3)
      await fixture.time.step()
      #expect(fixture.isReady)
      #expect(try await fixture.queue.numbers().length == 3)
    }
  }

  @Test func aLengthThatIsLoweredWhileItWaitsIsNotUndone() async throws {
    let fixture = PermitSidecarFixture(length: 3)
    let others = try await fixture.queue.occupy(length: 3)
    try await fixture.whileRunning { () async throws in
      await fixture.time.settle()
      try await fixture.queue.settleNow(length: 1)
      for number in 1...2 { fixture.queue.releaseOccupied(others[number - 1], of: number) }
      await fixture.time.step(5)
      #expect(!fixture.isHeld)
      let numbers = try await fixture.queue.numbers()
      #expect(numbers.length == 1 && numbers.inFlight == 1 && numbers.free == 0)
      fixture.queue.releaseOccupied(others[2], of: 3)
      await fixture.time.step()
      #expect(fixture.isReady)
    }
  }

  /// Each released permit goes to exactly one of many waiters.
  @Test func eachFreePermitAdmitsOneWaiter() async throws {
    let first = PermitSidecarFixture(length: 2, uid: "uid-1")
    let others = try await first.queue.occupy(length: 2)
    let waiting = (2...8).map { PermitSidecarFixture(length: 2, uid: "uid-\($0)", beside: first) }
    let all = [first] + waiting
    try await withThrowingTaskGroup(of: Void.self) { group in
      for fixture in all { group.addTask { try await fixture.sidecar.run() } }
      await first.time.settle(all.count)
      for (index, token) in others.enumerated() {
        first.queue.releaseOccupied(token, of: index + 1)
        first.time.advance(by: .seconds(2))
        await first.time.settle(all.count)
        #expect(all.count { $0.isReady } == index + 1)
      }
      #expect(try await first.queue.numbers().inFlight == 2)
      group.cancelAll()
      try await group.waitForAll()
    }
  }
}
