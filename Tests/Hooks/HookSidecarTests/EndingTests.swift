import Core
import PodContract
import TestSupport
import Testing

@testable import HookSidecar
@testable import HookTestSupport

@Suite("A Pod whose unguarded containers run on", .timeLimit(.minutes(2)))
struct EndingTests {
  @Test(arguments: [true, false])
  func releasesWithinASecondAfterItsApplication(isDeleted: Bool) throws {
    let podInfo = Observed<[PodInfoFile: String]>([.guarded: "true", .condition: ""])
    let fixture = LockSidecarFixture(podInfo: podInfo, hasUnguardedContainers: true)
    try SteppedSidecar.run(fixture) { sidecar in
      func run(for seconds: Int) throws {
        let end = fixture.time.now + .seconds(seconds)
        while fixture.time.nextAlarm ?? end < end { try sidecar.step() }
      }
      fixture.supervisors.hasRunningApplication = true
      try run(for: 60)
      if isDeleted {
        fixture.supervisors.isTerminating = true
      } else {
        podInfo.update { $0[.condition] = "withdrawn" }
      }
      try run(for: 20)
      #expect(fixture.isHeld)
      fixture.supervisors.hasRunningApplication = false
      try run(for: 1)
      #expect(fixture.store.calls.last == .release)
      try run(for: 600)
      #expect(fixture.supervisors.grant == nil)
    }
  }
}
