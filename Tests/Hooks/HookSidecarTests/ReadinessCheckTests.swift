import Coordination
import Core
import GrantFile
import PodContract
import TestSupport
import Testing

@testable import HookSidecar
@testable import HookTestSupport

@Suite struct ReadinessCheckTests {
  /// Supervisors whose applications are settled for a part of the time.
  private struct Runs: SupervisorLink {
    let time: ManualTime
    /// In milliseconds, by container.
    let periods: [String: [Range<Int>]]
    let grant: LocalGrant? = nil
    let history = GrantHistory.initial
    let hasRunningApplication = true
    let hasWaitingApplication = false
    let isTerminating = false
    let hasPrerequisites = true
    let firstTerm: UInt64? = nil
    let isOutdated = false
    let origin: Duration

    func hasSettled(container: String) -> Bool {
      periods[container]?.contains { $0.contains(Int((time.now - origin).inMilliseconds)) } == true
    }

    func markOutdated() {}
    func remember(_ record: LockRecord) {}
    func publish(_ grant: LocalGrant) {}
    func revoke() -> Bool { true }
  }

  private let time = ManualTime(.skipping())

  private func check(_ periods: [String: [Range<Int>]]) -> ReadinessCheck {
    let status = SidecarStatus()
    status.hold(nil, .init())
    return ReadinessCheck(
      status: status, supervisors: Runs(time: time, periods: periods, origin: time.now),
      store: SidecarLock(store: ScriptedStore(time: time), key: Example.key, ttl: .seconds(60)),
      time: time)
  }

  @Test(arguments: [([0..<9999], true), ([1800..<9999], true), ([], false), ([2000..<9999], false)])
  func aProbeWaitsForTheApplicationToSettle(periods: [Range<Int>], isReady: Bool) async {
    #expect(await check(["app": periods]).areRunning(["app"]) == isReady)
  }

  @Test func aContainerThatRunsDoesNotMakeUpForAnother() async {
    #expect(await !check(["helper": [0..<9999]]).areRunning(["app", "helper"]))
  }

  @Test func containersMustBeSettledAtTheSameTime() async {
    #expect(
      await !check(["app": [0..<500], "helper": [600..<9999]]).areRunning(["app", "helper"]))
  }

  @Test func aCrashEndsReadiness() async {
    let check = check(["app": [0..<1000]])
    #expect(await check.areRunning(["app"]))
    time.advance(by: .seconds(1))
    #expect(await !check.areRunning(["app"]))
  }
}
