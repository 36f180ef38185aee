import Core
import GrantFile
import PodContract
import TestSupport
import Testing

@testable import HookSidecar
@testable import HookTestSupport

@Suite("A Pod whose unguarded containers run on", .timeLimit(.minutes(2)))
struct EndingTests {
  private let podInfo = Observed<[PodInfoFile: String]>([.guarded: "true", .condition: ""])
  private let fixture: LockSidecarFixture

  init() { fixture = LockSidecarFixture(podInfo: podInfo, hasUnguardedContainers: true) }

  private func run(_ sidecar: SteppedSidecar, for seconds: Int) throws {
    let end = fixture.time.now + .seconds(seconds)
    while fixture.time.nextAlarm ?? end < end { try sidecar.step() }
  }

  @Test(arguments: [true, false])
  func releasesWithinASecondAfterItsApplication(isDeleted: Bool) throws {
    try SteppedSidecar.run(fixture) { sidecar in
      fixture.supervisors.hasRunningApplication = true
      try run(sidecar, for: 60)
      if isDeleted {
        fixture.supervisors.isTerminating = true
      } else {
        podInfo.update { $0[.condition] = "withdrawn" }
      }
      try run(sidecar, for: 20)
      #expect(fixture.isHeld)
      fixture.supervisors.hasRunningApplication = false
      try run(sidecar, for: 1)
      #expect(fixture.store.calls.last == .release)
      try run(sidecar, for: 600)
      #expect(fixture.supervisors.grant == nil)
    }
  }

  @Test(arguments: ["withdrawn", "last-run"])
  func aHelperGetsItsStopSignalAndTimeToEnd(condition: String) throws {
    try SteppedSidecar.run(fixture) { sidecar in
      fixture.supervisors.hasRunningApplication = true
      try run(sidecar, for: 60)
      fixture.supervisors.runsOnlyHelpers = true
      podInfo.update { $0[.condition] = condition }
      try run(sidecar, for: 3)
      let deadlines = try #require(fixture.supervisors.grant?.deadlines)
      #expect(deadlines.stop < fixture.time.now && fixture.time.now < deadlines.kill)
      #expect(!fixture.store.calls.contains(.release))
      fixture.supervisors.hasRunningApplication = false
      try run(sidecar, for: 1)
      #expect(fixture.store.calls.last == .release)
    }
  }

  @Test func aSidecarThatRestartsAfterTheEndAcquiresNothing() throws {
    podInfo.update { $0[.condition] = "withdrawn" }
    try SteppedSidecar.run(fixture) { sidecar in
      try run(sidecar, for: 600)
      #expect(fixture.supervisors.published.isEmpty)
    }
  }
}
