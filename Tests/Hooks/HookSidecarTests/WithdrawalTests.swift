import Coordination
import Core
import PodContract
import TestSupport
import Testing

@testable import HookSidecar
@testable import HookTestSupport

@Suite("A Pod that has given way in the queue")
struct WithdrawalTests {
  enum Bar: CaseIterable { case label, notice }

  private let podInfo = Observed<[PodInfoFile: String]>([.guarded: "true", .condition: ""])
  private let notice = Notice(
    .stranded, key: LockSidecarFixture.key, subject: LockSidecarFixture.uid)

  private func set(_ bar: Bar, in store: MemoryLockStore) async throws {
    if bar == .label { return podInfo.update { $0[.condition] = "withdrawn" } }
    try await LockNoticeBoard(store).post(notice, deadline: .zero)
  }

  /// Lifts the bar, and expects the application to start only then.
  private func expectStartAfterTheBar(
    _ supervisors: MemorySupervisors, _ time: ManualTime, isFree: () async throws -> Bool
  ) async throws {
    try await waitUntil("the sidecar has given up its grant") { supervisors.revocations > 0 }
    for _ in 1...10 {
      await time.settle()
      #expect(try await isFree())
      #expect(supervisors.grant == nil)
      time.advance(by: .seconds(1))
    }
    await time.settle()
    podInfo.update { $0[.condition] = "" }
    time.advance(by: Notice.lifetime)
    try await waitUntil("the application may start") { supervisors.grant != nil }
  }

  @Test(arguments: Bar.allCases)
  func releasesItsLockWithoutStarting(bar: Bar) async throws {
    let fixture = LockSidecarFixture(podInfo: podInfo, isWithdrawable: true)
    try await set(bar, in: fixture.store.memory)
    try await fixture.whileRunning { () async throws in
      try await expectStartAfterTheBar(fixture.supervisors, fixture.time) {
        try await fixture.owner() == nil
      }
    }
  }

  @Test(arguments: Bar.allCases)
  func releasesItsPermitWithoutStarting(bar: Bar) async throws {
    let fixture = PermitSidecarFixture(podInfo: podInfo, isWithdrawable: true)
    try await set(bar, in: fixture.locks.memory)
    try await fixture.whileRunning { () async throws in
      try await expectStartAfterTheBar(fixture.supervisors, fixture.time) {
        try await fixture.own().isEmpty
      }
    }
  }

  /// The API server takes a release while no webhook responds, but only the webhook can list a Pod's permits.
  @Test func releasesItsPermitWithoutListingThePermits() async throws {
    let fixture = PermitSidecarFixture(length: 1, podInfo: podInfo, isWithdrawable: true)
    let others = try await fixture.queue.occupy(length: 1)
    try await set(.notice, in: fixture.locks.memory)
    try await fixture.whileRunning { () async throws in
      try await waitUntil("it waits") { fixture.status.waitReason != nil }
      await fixture.time.settle()
      fixture.queue.fail(.permits)
      fixture.queue.releaseOccupied(others[0], of: 1)
      fixture.time.advance(by: .seconds(2))
      try await waitUntil("it has released") { fixture.exposes("permit_released_total 1") }
      fixture.queue.recover()
      #expect(fixture.supervisors.published.isEmpty)
    }
  }

  @Test(arguments: [true, false])
  func aHolderUnderWhichNothingRunsReleasesWithoutABackoff(isOfJob: Bool) async throws {
    let fixture = LockSidecarFixture(podInfo: podInfo, isWithdrawable: isOfJob)
    try await fixture.whileRunning { () async throws in
      try await fixture.sidecar.status.waitForGate()
      try await set(.label, in: fixture.store.memory)
      await fixture.time.settle(2)
      fixture.time.advance(by: .seconds(1))
      try await expectStartAfterTheBar(fixture.supervisors, fixture.time) {
        try await fixture.owner() == nil
      }
    }
  }

  @Test func aBarThatComesTooLateStopsNothing() async throws {
    let fixture = LockSidecarFixture(podInfo: podInfo, isWithdrawable: true)
    try await fixture.whileRunning { () async throws in
      try await fixture.sidecar.status.waitForGate()
      fixture.supervisors.hasRunningApplication = true
      for bar in Bar.allCases { try await set(bar, in: fixture.store.memory) }
      for _ in 1...40 {
        await fixture.time.settle(2)
        fixture.time.advance(by: .seconds(1))
      }
      #expect(fixture.supervisors.revocations == 0)
      fixture.supervisors.hasRunningApplication = false
    }
  }
}
