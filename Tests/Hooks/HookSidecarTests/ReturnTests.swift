import Coordination
import Core
import ServiceKit
import TestSupport
import Testing

@testable import HookSidecar
@testable import HookTestSupport

@Suite("A Pod that has kept data, and has lost its lock", .timeLimit(.minutes(2)))
struct ReturnTests {
  /// Returns the Pod's next sidecar. The first one has let the application run, and the lock has expired since.
  private func afterTheLoss(reboots: Bool, hasRun: Bool = true) async throws -> LockSidecarFixture {
    let first = LockSidecarFixture()
    await first.crash()
    if hasRun { first.supervisors.runAndKeepData() }
    first.supervisors.hasRunningApplication = false
    first.time.advance(by: .seconds(120))
    if reboots { first.supervisors.reboot() }
    return LockSidecarFixture(beside: first)
  }

  private func passThroughAnotherPod(_ fixture: LockSidecarFixture) async throws {
    try await fixture.occupy(ttl: .seconds(30))
    fixture.time.advance(by: .seconds(31))
  }

  @Test(arguments: [true, false])
  func resumesIfNoOtherPodHasHadIt(reboots: Bool) async throws {
    let fixture = try await afterTheLoss(reboots: reboots)
    try await fixture.whileRunning { try await fixture.status.waitForGate() }
    #expect(!fixture.supervisors.isOutdated)
  }

  @Test(arguments: [true, false], [true, false])
  func exitsWithoutAGrantIfAnotherHas(reboots: Bool, isStillHeld: Bool) async throws {
    let fixture = try await afterTheLoss(reboots: reboots)
    if isStillHeld { try await fixture.occupy() } else { try await passThroughAnotherPod(fixture) }
    let published = fixture.supervisors.published
    await #expect(throws: ExitWithCode(43)) { try await fixture.sidecar.run() }
    #expect(fixture.supervisors.published == published)
    #expect(fixture.supervisors.isOutdated)
    #expect(
      try await fixture.store.memory.inspect(LockSidecarFixture.key, deadline: .zero).waiters
        .isEmpty)
  }

  @Test func startsIfItHasNeverRun() async throws {
    let fixture = try await afterTheLoss(reboots: false, hasRun: false)
    try await passThroughAnotherPod(fixture)
    try await fixture.whileRunning { try await fixture.status.waitForGate() }
    #expect(!fixture.supervisors.isOutdated)
  }

  @Test func waitsWhileTheStoreDoesNotRespond() async throws {
    let fixture = try await afterTheLoss(reboots: false)
    fixture.store.fail(.acquire)
    try await fixture.whileRunning { () async throws in
      await fixture.time.settle()
      for _ in 0..<50 { await fixture.time.step() }
      #expect(!fixture.isHeld)
      fixture.store.recover()
      await fixture.time.step()
      #expect(fixture.isReady)
    }
  }
}
