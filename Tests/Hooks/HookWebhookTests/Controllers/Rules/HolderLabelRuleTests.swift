import Coordination
import JSON
import Kubernetes
import PodContract
import Testing

@testable import HookController
@testable import HookFacts

@Suite struct HolderLabelRuleTests {
  private func runner(labeled: [String] = [], standbys: [String]) throws -> RuleRunner<
    HolderLabelRule
  > {
    let pods = try (standbys + labeled).map {
      try ManagedPod.running($0, holds: labeled.contains($0), isStandbyReady: true)
    }
    return RuleRunner(HolderLabelRule(), pods)
  }

  /// The labeled Pods, the store, and the changes in their order. `b` and `c` are standbys.
  static let cases: [([String], KeyRecord?, [String])] = [
    (["a"], KeyRecord(held: ["a"]), []),
    (["a"], KeyRecord(held: ["b"]), ["-a", "+b"]),
    (["a"], KeyRecord(held: []), ["-a"]),
    (["a"], nil, []),
    ([], KeyRecord(held: [], claimed: ["b"]), []),
    (["a"], KeyRecord(held: ["b", "c"], length: 2), ["-a", "+b", "+c"]),
  ]

  @Test(arguments: cases)
  func exactlyTheHoldersHaveTheLabel(labeled: [String], record: KeyRecord?, expected: [String])
    throws
  {
    var runner = try runner(labeled: labeled, standbys: ["b", "c"])
    runner.record = record
    #expect(runner.decide() == expected)
  }

  @Test(arguments: [(["b"], 0.05, ["-a", "+b"]), ([], 0.2, ["-a"])])
  func labelsWaitBrieflyForAHandover(held: [String], seconds: Double, expected: [String]) throws {
    var runner = try runner(labeled: ["a"], standbys: ["b", "c"])
    runner.record = KeyRecord(held: [], waiting: ["b", "c"])
    #expect(runner.decide() == [])
    runner.record = KeyRecord(held: held, waiting: ["c"])
    #expect(runner.decide(at: seconds) == expected)
  }

  @Test func aHolderWithoutStandbyReadyLosesTheLabel() throws {
    var runner = RuleRunner(
      HolderLabelRule(), [try ManagedPod(WatchedPods.pod("a", isLabeled: true))])
    runner.record = KeyRecord(held: ["a"])
    #expect(runner.decide() == ["-a"])
  }

  @Test(arguments: [[], ["+a"]] as [Set<String>])
  func aLabelThatTheWatchDoesNotShowYetIsRemovedToo(failing: Set<String>) throws {
    var runner = try runner(standbys: ["a", "b"])
    runner.failing = failing
    runner.record = KeyRecord(held: ["a"])
    #expect(runner.decide() == ["+a"])
    runner.record = KeyRecord(held: ["b"])
    #expect(runner.decide(at: 1) == ["-a", "+b"])
  }

  @Test func aChangeThatFailsIsRetriedOnceASecond() throws {
    var runner = try runner(standbys: ["a"])
    runner.failing = ["+a"]
    runner.record = KeyRecord(held: ["a"])
    #expect([0, 0.5, 1].map { runner.decide(at: $0) } == [["+a"], [], ["+a"]])
  }

  @Test func aChangeIsRepeatedOnlyIfTheWatchHasNotShownItForASecond() throws {
    var runner = try runner(labeled: ["a"], standbys: ["b"])
    runner.record = KeyRecord(held: ["b"])
    #expect(runner.decide() == ["-a", "+b"])
    #expect(runner.decide(at: 0.1) == [])
    #expect(runner.decide(at: 1) == ["-a", "+b"])
  }

  @Test func aRemovalThatFailsHoldsBackWhatFollows() {
    let pod = ObjectReference(namespace: "demo", name: "a", uid: "a")
    #expect(KeyAction.setHolderLabel(pod, isHolder: false).isPrerequisite)
  }

  @Test func nothingChangesWhileThePodsAreListed() throws {
    var runner = try runner(standbys: ["b"])
    runner.record = KeyRecord(held: ["b"])
    runner.view.hasAllPods = false
    #expect(runner.decide() == [])
    #expect(runner.dueAt == .seconds(1))
  }

  /// Whether the store is watched, the age of the Pods' last change, and the next read.
  @Test(arguments: [(true, 0, 900_000), (false, 0, 200), (false, 60, 500)])
  func onlyAStoreWithoutAWatchIsPolled(isWatched: Bool, age: Int, milliseconds: Int) throws {
    var runner = try runner(labeled: ["a"], standbys: ["b"])
    runner.record = KeyRecord(held: ["a"], expiresAt: .seconds(900))
    runner.view.isStoreWatched = isWatched
    runner.view.podsChangedAt = .seconds(-age)
    runner.decide()
    #expect(runner.dueAt == .milliseconds(milliseconds))
  }

  @Test func aKeyWithoutStandbysCostsNothing() throws {
    var runner = RuleRunner(HolderLabelRule(), [try .running()])
    runner.decide()
    #expect(runner.queries == [])
    #expect(runner.dueAt == nil)
  }
}
