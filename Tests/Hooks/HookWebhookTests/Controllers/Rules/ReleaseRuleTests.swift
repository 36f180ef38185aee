import Coordination
import JSON
import Kubernetes
import PodContract
import Testing

@testable import HookController
@testable import HookFacts

@Suite struct ReleaseRuleTests {
  enum State: CaseIterable {
    case stopped, rejected, unscheduled, running, collected

    var pod: ManagedPod {
      get throws {
        switch self {
        case .stopped: try ManagedPod(WatchedPods.stopped("a", claim: Token("a")))
        case .rejected: try ManagedPod(WatchedPods.refused("a", claim: Token("a")))
        case .unscheduled: try ManagedPod(WatchedPods.unscheduled("a", claim: Token("a")))
        case .running: try .running()
        case .collected:
          try ManagedPod(
            WatchedPods.pod(
              "a", claim: Token("a"), phase: "Failed", readiness: "ContainersNotReady"))
        }
      }
    }
  }

  /// The state, whether the Pod is deleted, and whether a bound grant and a claim are released.
  static let cases: [(State, Bool, Bool, Bool)] = [
    (.stopped, false, true, true), (.stopped, true, true, true),
    (.rejected, false, false, true), (.rejected, true, false, true),
    (.unscheduled, false, false, false), (.unscheduled, true, false, true),
    (.running, false, false, false), (.running, true, false, false),
    (.collected, false, false, false), (.collected, true, false, false),
  ]

  @Test(arguments: cases)
  func onlyAProvenEndReleases(state: State, isDeleted: Bool, bound: Bool, claim: Bool) throws {
    let records = [
      (KeyRecord(held: ["a"]), bound), (KeyRecord(held: [], claimed: ["a"]), claim),
      (KeyRecord(held: ["other"], claimed: ["another"]), false),
    ]
    for (record, isReleased) in records {
      var runner = RuleRunner(ReleaseRule(), isDeleted ? [] : [try state.pod])
      runner.view.deletedPods = isDeleted ? [try state.pod] : []
      runner.record = record
      #expect(runner.run(until: 60) == (isReleased ? ["0: release a"] : []))
      #expect(runner.dueAt == nil)
    }
  }

  @Test func aCopyOfAPodDoesNotReleaseTheLockThatTheOriginalHasBound() throws {
    let copy = try ManagedPod(WatchedPods.stopped("b", claim: Token("token-a")))
    var runner = RuleRunner(ReleaseRule(), [copy])
    runner.record = KeyRecord(held: ["a"])
    #expect(runner.run(until: 60) == [])
  }

  @Test func podsThatEndTogetherCostOneCurrentReadAndTheirDeletionNone() throws {
    let pods = try ["a", "b", "c"].map { try ManagedPod(WatchedPods.stopped($0, claim: Token($0))) }
    var runner = RuleRunner(ReleaseRule(), pods, resource: .permit)
    runner.record = KeyRecord(held: ["a", "other"], claimed: ["b"], length: 4)
    #expect(runner.run(until: 5).sorted() == ["0: release a", "0: release b"])
    runner.view.deletedPods = exchange(&runner.view.pods, with: [])
    #expect(runner.run(until: 10) == [])
    #expect(runner.queries == [.record(allowsCached: false)])
  }

  @Test func aRejectedPodThatHasRunIsReleasedOnceItHasStopped() throws {
    var runner = RuleRunner(ReleaseRule(), [try State.rejected.pod])
    runner.record = KeyRecord(held: ["a"])
    #expect(runner.run(until: 5) == [])
    runner.view.pods = [try State.stopped.pod]
    #expect(runner.run(until: 10) == ["5: release a"])
  }

  @Test(arguments: [(false, []), (nil, []), (true, ["0: release a"])] as [(Bool?, [String])])
  func aPodThatMayOnlyHaveLostItsLabelKeepsItsClaim(isGone: Bool?, expected: [String]) throws {
    var runner = RuleRunner(ReleaseRule())
    runner.view.deletedPods = [try State.unscheduled.pod]
    runner.record = KeyRecord(held: [], claimed: ["a"])
    runner.isGone = isGone
    #expect(runner.run(until: 5) == expected)
  }

  @Test func aLookupThatHangsDelaysNoOtherRelease() throws {
    var runner = RuleRunner(
      ReleaseRule(), [try ManagedPod(WatchedPods.stopped("b", claim: Token("b")))],
      resource: .permit)
    runner.view.deletedPods = [try State.unscheduled.pod]
    runner.record = KeyRecord(held: ["b"], claimed: ["a"], length: 2)
    runner.isHanging = true
    #expect(runner.run(until: 5) == ["0: release b"])
  }

  @Test(arguments: [(30.0, ["30: release a"]), (601, [])] as [(Double, [String])])
  func aFailureIsRetriedForTenMinutes(outage: Double, expected: [String]) throws {
    var runner = RuleRunner(ReleaseRule(), [try State.stopped.pod])
    runner.record = nil
    #expect(runner.run(until: outage) == [])
    runner.record = KeyRecord(held: ["a"])
    #expect(runner.run(until: 1000) == expected)
  }

  @Test(arguments: [(0, 0), (1, 1), (3, 2)])
  func unschedulablePodsGiveUpAsManyClaimsAsWaitersNeed(waiters: Int, released: Int) throws {
    let pods = try ["a", "b"].map { name in
      try ManagedPod(
        WatchedPods.pod(name, claim: Token(name), node: nil, sidecar: nil, application: nil) {
          $0["status"]?["conditions"] = [["type": "PodScheduled", "reason": "Unschedulable"]]
        })
    }
    var runner = RuleRunner(UnusedClaimRule(), pods, resource: .permit)
    runner.record = KeyRecord(
      held: [], claimed: ["a", "b"], waiting: (0..<waiters).map { "w\($0)" }, length: 2)
    #expect(runner.run(until: 9) == Array(["5: release a", "5: release b"].prefix(released)))
  }

  @Test(arguments: [("gone", ["3: collect claims", "6: collect claims"]), ("a", [])])
  func aClaimWithoutAPodIsCollectedWhileAPodWaits(claim: String, expected: [String]) throws {
    var runner = RuleRunner(UnusedClaimRule(), [try .running("a", holds: false)])
    runner.view.unixMilliseconds = 60_000
    runner.record = KeyRecord(held: [], claimed: [claim])
    #expect(runner.run(until: 7) == expected)
  }

  @Test func aStandbyBesideAHolderCostsNoLookForClaims() throws {
    var runner = RuleRunner(
      UnusedClaimRule(), [try .running("a"), try .running("b", holds: false)])
    #expect(runner.run(until: 60) == [])
    #expect(runner.queries == [])
  }
}
