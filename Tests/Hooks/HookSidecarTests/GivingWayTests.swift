import Coordination
import Core
import GrantFile
import PodContract
import ServiceKit
import TestSupport
import Testing

@testable import HookSidecar
@testable import HookTestSupport

/// A holder whose application cannot run passes the lock to a waiting Pod.
@Suite(.timeLimit(.minutes(2))) struct GivingWayTests {
  private let podInfo = Observed<[PodInfoFile: String]>([.guarded: "true", .condition: "failing"])

  private func requestAsStandby(_ fixture: LockSidecarFixture, ttl: Duration) async throws {
    _ = try await fixture.store.memory.acquire(
      LockSidecarFixture.key, as: Holder(pod: "standby", podUID: "uid-1", since: 0), ttl: ttl,
      waiter: Waiter(id: "standby"), deadline: .zero)
  }

  /// Advances the clock by one second, in which another Pod keeps its place in the queue.
  private func tick(_ fixture: LockSidecarFixture, isAwaited: Bool = true) async throws {
    // A holder has two sleeping tasks: one renews, and one watches the application.
    await fixture.time.settle(2)
    if isAwaited { try await requestAsStandby(fixture, ttl: .seconds(60)) }
    fixture.time.advance(by: .seconds(1))
  }

  private func expectHolding(
    _ fixture: LockSidecarFixture, for seconds: Int, isAwaited: Bool = true
  ) async throws {
    for _ in 0..<seconds { try await tick(fixture, isAwaited: isAwaited) }
    await fixture.time.settle(2)
    #expect(fixture.isHeld)
  }

  private func expectReleaseAfter15Seconds(_ fixture: LockSidecarFixture) async throws {
    try await expectHolding(fixture, for: 14)
    try await tick(fixture)
    try await waitUntil("the sidecar gives way") { fixture.sidecar.status.waitReason != nil }
    #expect(try await fixture.owner() == nil)
  }

  @Test func givesWayAfterRevokingAndBacksOff() async throws {
    let fixture = LockSidecarFixture(podInfo: podInfo)
    fixture.store.before { operation in
      if operation == .release { #expect(fixture.supervisors.grant == nil) }
    }
    try await fixture.whileRunning { () async throws in
      for pause in [30, 60, 120] {
        try await fixture.sidecar.status.waitForGate()
        try await expectReleaseAfter15Seconds(fixture)
        #expect(fixture.sidecar.status.waitReason?.contains(Duration.seconds(pause).text) == true)
        await fixture.time.settle()
        try await requestAsStandby(fixture, ttl: .seconds(pause - 1))
        let end = fixture.time.now + .seconds(pause)
        while fixture.time.now < end {
          await fixture.time.settle()
          #expect(try await fixture.owner()?.record.holder?.pod == "standby")
          let lock = try await fixture.store.memory.inspect(LockSidecarFixture.key, deadline: .zero)
          #expect(lock.waiters.isEmpty)
          await fixture.time.step()
        }
      }
    }
  }

  @Test func helpersAreStoppedBeforeTheRelease() async throws {
    let fixture = LockSidecarFixture(podInfo: podInfo)
    try await fixture.whileRunning { () async throws in
      try await fixture.sidecar.status.waitForGate()
      fixture.supervisors.runsOnlyHelpers = true
      fixture.supervisors.hasRunningApplication = true
      try await expectHolding(fixture, for: 14)
      try await tick(fixture)
      try await waitUntil("the stop signal is due") {
        fixture.supervisors.grant?.deadlines?.stop == fixture.time.now
      }
      #expect(try await fixture.owner() != nil)
      await fixture.time.settle()
      fixture.supervisors.hasRunningApplication = false
      await fixture.time.step()
      try await waitUntil("the lock is released") { fixture.store.calls.contains(.release) }
    }
  }

  @Test func theBackoffEndsIfTheWaiterIsDead() async throws {
    let fixture = LockSidecarFixture(podInfo: podInfo)
    try await fixture.whileRunning { () async throws in
      try await expectReleaseAfter15Seconds(fixture)
      try await fixture.store.memory.leaveWaitQueue(
        LockSidecarFixture.key, Waiter(id: "standby"), deadline: .zero)
      let start = fixture.time.now
      await fixture.time.step()
      try await waitUntil("the sidecar has the lock again") { fixture.isHeld }
      #expect(fixture.time.now - start == .seconds(5))
    }
  }

  enum Reason: CaseIterable { case aContainerRuns, theImageIsSlow, nobodyWaits }

  @Test(arguments: Reason.allCases)
  func keepsTheLock(because reason: Reason) async throws {
    let fixture = LockSidecarFixture(podInfo: podInfo)
    if reason == .theImageIsSlow { podInfo.update { $0[.condition] = "" } }
    fixture.supervisors.hasRunningApplication = reason == .aContainerRuns
    try await fixture.whileRunning { () async throws in
      try await expectHolding(fixture, for: 100, isAwaited: reason != .nobodyWaits)
      #expect(fixture.supervisors.revocations == 0)
      fixture.supervisors.hasRunningApplication = false
    }
  }

  @Test func aRunOfTheApplicationRestartsTheWait() async throws {
    let fixture = LockSidecarFixture(podInfo: podInfo)
    try await fixture.whileRunning { () async throws in
      try await expectHolding(fixture, for: 14)
      fixture.supervisors.hasRunningApplication = true
      try await expectHolding(fixture, for: 1)
      fixture.supervisors.hasRunningApplication = false
      try await expectReleaseAfter15Seconds(fixture)
    }
  }

  /// It is checked only every five seconds by then.
  @Test func anApplicationThatHasRunForLongStillGetsTheWholeWait() async throws {
    let fixture = LockSidecarFixture(podInfo: podInfo)
    fixture.supervisors.hasRunningApplication = true
    try await fixture.whileRunning { () async throws in
      try await expectHolding(fixture, for: 29)
      fixture.supervisors.hasRunningApplication = false
      try await expectHolding(fixture, for: 1)
      try await expectReleaseAfter15Seconds(fixture)
    }
  }

  /// Advances the clock by one second, in which the webhook keeps these notices posted.
  private func tick(_ fixture: LockSidecarFixture, posting kinds: [Notice.Kind]) async throws {
    await fixture.time.settle(2)
    for kind in kinds {
      let notice = Notice(kind, key: LockSidecarFixture.key, subject: LockSidecarFixture.uid)
      try await LockNoticeBoard(fixture.store.memory).post(notice, deadline: .zero)
    }
    fixture.time.advance(by: .seconds(1))
  }

  @Test(arguments: [[Notice.Kind.stranded], [.refused], [.overdue]])
  func oneNoticeAloneMovesNoLock(kinds: [Notice.Kind]) async throws {
    podInfo.update { $0[.condition] = "" }
    let fixture = LockSidecarFixture(podInfo: podInfo)
    try await fixture.whileRunning { () async throws in
      for _ in 0..<60 { try await tick(fixture, posting: kinds) }
      await fixture.time.settle(2)
      #expect(fixture.isHeld)
    }
  }

  @Test func anIdleHolderWithoutAKubeletGivesWayToARefusedPod() async throws {
    podInfo.update { $0[.condition] = "" }
    let fixture = LockSidecarFixture(podInfo: podInfo)
    try await fixture.whileRunning { () async throws in
      for _ in 0..<15 { try await tick(fixture, posting: [.stranded, .refused]) }
      try await waitUntil("the sidecar gives way") { fixture.sidecar.status.waitReason != nil }
      #expect(try await fixture.owner() == nil)
    }
  }

  @Test func anOverdueHolderReleasesOnlyAfterItsApplicationHasStopped() async throws {
    let fixture = LockSidecarFixture(grace: .seconds(3600), podInfo: podInfo)
    try await fixture.whileRunning { () async throws in
      try await fixture.sidecar.status.waitForGate()
      fixture.supervisors.hasRunningApplication = true
      for _ in 0..<14 { try await tick(fixture, posting: [.overdue, .refused]) }
      await fixture.time.settle(2)
      let promised = fixture.supervisors.grant?.deadlines?.kill
      try await tick(fixture, posting: [.overdue, .refused])
      try await waitUntil("the stop signal is due") {
        fixture.supervisors.grant?.deadlines?.stop == fixture.time.now
      }
      #expect(fixture.supervisors.grant?.deadlines?.kill == promised)
      #expect(try await fixture.owner() != nil)
      await fixture.time.settle()
      fixture.supervisors.hasRunningApplication = false
      await fixture.time.step()
      try await waitUntil("the lock is released") { fixture.store.calls.contains(.release) }
    }
  }

  @Test func anOverdueApplicationThatItsKubeletIsStoppingCanFinishItsShutdown() async throws {
    let fixture = LockSidecarFixture(grace: .seconds(10), podInfo: podInfo)
    try await fixture.whileRunning { () async throws in
      try await fixture.sidecar.status.waitForGate()
      fixture.supervisors.hasRunningApplication = true
      fixture.supervisors.isTerminating = true
      for _ in 0..<15 { try await tick(fixture, posting: [.overdue, .refused]) }
      let graceEnd = fixture.time.now + .seconds(10)
      try await waitUntil("the kill is scheduled") {
        fixture.supervisors.grant?.deadlines?.kill == graceEnd
      }
      #expect(fixture.supervisors.grant?.deadlines?.stop == graceEnd - .seconds(2))
      await fixture.time.settle()
      fixture.supervisors.hasRunningApplication = false
      await fixture.time.step()
      try await waitUntil("the lock is released") { fixture.store.calls.contains(.release) }
    }
  }

  @Test func aPodThatCannotStartAContainerStaysOutOfTheQueue() async throws {
    let fixture = LockSidecarFixture(podInfo: podInfo)
    fixture.supervisors.hasWaitingApplication = false
    try await fixture.whileRunning { () async throws in
      try await expectReleaseAfter15Seconds(fixture)
      for _ in 0..<100 { await fixture.time.step() }
      await fixture.time.settle()
      #expect(!fixture.isHeld)
      fixture.supervisors.hasWaitingApplication = true
      await fixture.time.step()
      try await waitUntil("the sidecar has the lock again") { fixture.isHeld }
    }
  }

  /// `kubectl debug --copy-to` copies the containers, but not the annotations.
  @Test func aPodThatWasNotAdmittedNeverUsesTheStore() async throws {
    let claimed = try await LockSidecarFixture.claimed()
    podInfo.update { $0[.guarded] = "" }
    let copy = LockSidecarFixture(
      token: claimed.configuration.token, uid: "uid-copy", podInfo: podInfo, beside: claimed)
    try await copy.whileRunning { () async throws in
      try await waitUntil("the sidecar says why") {
        copy.logs.lines.contains { $0.contains("lacks the hook's annotations") }
      }
    }
    #expect(copy.store.calls.isEmpty && copy.supervisors.published.isEmpty)
  }

  @Test func aHolderThatLostItsAnnotationsResumesAfterARestart() async throws {
    let before = LockSidecarFixture()
    await before.crash()
    podInfo.update { $0[.guarded] = "" }
    let fixture = LockSidecarFixture(podInfo: podInfo, beside: before)
    try await fixture.whileRunning { () async throws in
      try await fixture.sidecar.status.waitForGate()
      #expect(fixture.supervisors.revocations == 0)
    }
  }
}
