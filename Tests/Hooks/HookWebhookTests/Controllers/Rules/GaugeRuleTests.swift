import Coordination
import JSON
import Kubernetes
import PodContract
import Testing

@testable import HookWebhook

@Suite struct GaugeRuleTests {
  enum Pod {
    case holder, waiter, standby, stranded, terminating, terminatingOfStatefulSet

    var value: ManagedPod {
      get throws {
        switch self {
        case .holder, .stranded: try .running()
        case .waiter: try .running(holds: false)
        case .standby: try .running(holds: false, isStandbyReady: true)
        case .terminating: try .running(holds: false, isBeingDeleted: true)
        case .terminatingOfStatefulSet:
          try .running(owner: "StatefulSet/db", holds: false, isBeingDeleted: true)
        }
      }
    }
  }

  /// The Pod `a`, the store, and the series.
  static let cases: [(Pod, KeyRecord?, String)] = [
    (.holder, nil, "k 1"), (.waiter, KeyRecord(held: []), "k 0"),
    (.waiter, KeyRecord(held: ["b"], issuer: "another"), "k 1"),
    (.waiter, KeyRecord(held: ["b"], issuer: "own"), "k 0"),
    (.standby, KeyRecord(held: ["a"], issuer: "own"), "k 1"),
    (.standby, KeyRecord(held: []), "k 0"),
    (.stranded, KeyRecord(held: ["a"], issuer: "own"), "k 1"),
    (.stranded, KeyRecord(held: []), "k 0"),
    (.stranded, nil, "k 1"), (.terminating, KeyRecord(held: []), "no series"),
    (.terminatingOfStatefulSet, KeyRecord(held: []), "k 0"),
  ]

  @Test(arguments: cases)
  func aWantedKeyCountsItsRunningApplications(pod: Pod, record: KeyRecord?, expected: String) throws
  {
    var runner = RuleRunner(RunningPodsRule(), [try pod.value])
    runner.view.issuer = "own"
    runner.view.unreadyNodes = pod == .stranded ? ["node-1"] : []
    runner.record = record
    #expect(runner.decide() == [expected])
  }

  @Test(arguments: [(1, 0, "k 0"), (0, 0, "no series"), (1, 1, "no series")])
  func aDeploymentWithoutAPodWantsItsKey(replicas: Int, pods: Int, expected: String) throws {
    var runner = RuleRunner(RunningPodsRule())
    runner.view.workloads = try Deployments.rollout(replicas: replicas, pods: pods)
    #expect(runner.decide() == [expected])
  }

  @Test func aKeyWhoseGuardIsOffIsReportedAndCountsAsRunning() throws {
    var running = RuleRunner(RunningPodsRule())
    running.view.workloads = try Deployments.rollout(replicas: 1, pods: 0)
    running.view.isGuardOff = true
    #expect(running.decide() == ["k 1"])
    var off = RuleRunner(NoSidecarRule())
    off.view.isGuardOff = true
    #expect(off.decide() == ["no series", "k 1"])
  }

  @Test func aShortJobCountsUntilTheNextScrape() throws {
    var runner = RuleRunner(RunningPodsRule(), [try ManagedPod(WatchedPods.stopped())])
    #expect(runner.run(until: 60) == ["0: k 1", "15: no series"])
  }

  @Test func anIdleKeyInWatchedLeasesNeedsNoTimer() throws {
    var runner = RuleRunner(
      RunningPodsRule(),
      try [.running(isStandbyReady: true), .running("b", holds: false, isStandbyReady: true)])
    runner.view.isStoreWatched = true
    runner.record = KeyRecord(held: ["a"], waiting: ["b"])
    #expect(runner.decide() == ["k 1"])
    #expect(runner.dueAt == nil)
  }

  @Test(arguments: [("demo", "k 1"), ("kube-system", "no series")])
  func aPodWithoutASidecarIsReported(namespace: String, series: String) throws {
    let pod = try WatchedPods.pod("a") {
      $0["metadata"]?["namespace"] = .string(namespace)
      $0["metadata"]?["annotations"]?[WatchedPods.identity.guardAnnotation] = "true"
    }
    var runner = RuleRunner(NoSidecarRule())
    runner.view.podsWithoutSidecar = [
      try #require(try PodWithoutSidecar(pod, of: WatchedPods.identity))
    ]
    #expect(runner.decide() == ["a noSidecar", series, "no series"])
    #expect(runner.decide(at: 60) == [series, "no series"])
    #expect(runner.decide(at: 1800) == ["a noSidecar", series, "no series"])
  }
}
