import Coordination
import JSON
import Kubernetes
import PodContract
import Testing

@testable import HookController
@testable import HookFacts

@Suite struct EvictionRuleTests {
  private func pod(
    controller: String? = "ReplicaSet", isBeingDeleted: Bool = false,
    edit: (inout JSONValue) -> Void = { _ in }
  ) throws -> ManagedPod {
    try .running(
      owner: controller.map { "\($0)/web-1" }, isBeingDeleted: isBeingDeleted, edit: edit)
  }

  private func runner(_ pod: ManagedPod, resource: ResourceKind = .lock) -> RuleRunner<EvictionRule>
  {
    var runner = RuleRunner(EvictionRule(), [pod], resource: resource)
    runner.view.unreadyNodes = ["node-1"]
    runner.view.deadNodes = ["node-1"]
    return runner
  }

  /// The store, whether the node is dead or only not ready, and whether the Pod is evicted.
  static let cases: [(KeyRecord?, Bool, Bool)] = [
    (KeyRecord(held: []), true, true), (KeyRecord(held: ["b"]), true, true),
    (KeyRecord(held: ["a"]), true, false), (KeyRecord(held: [], claimed: ["a"]), true, false),
    (KeyRecord(held: ["b"], waiting: ["a"]), true, false), (nil, true, false),
    (KeyRecord(held: []), false, false),
  ]

  @Test(arguments: cases)
  func aSettledLeaderEvictsOnlyWhatTheStoreDoesNotKnow(
    record: KeyRecord?, isDead: Bool, isEvicted: Bool
  ) throws {
    var runner = runner(try pod())
    runner.record = record
    if !isDead { runner.view.deadNodes = [] }
    #expect(runner.run(until: 17) == (isEvicted ? ["16: force out a"] : []))
    #expect(!runner.queries.contains(.record(allowsCached: true)))
  }

  @Test func eachEvictionFollowsAReadOfItsOwnAndOneThatFailsHoldsUpNoOther() throws {
    var runner = runner(try pod())
    runner.view.pods.append(try .running("b"))
    runner.failing = ["force out a"]
    #expect(runner.decide(at: 20) == ["force out a"])
    #expect(runner.decide() == ["force out b"])
    #expect(runner.queries.count == 2)
  }

  private func pod(restartPolicy: String, application: WatchedPods.Report) throws -> ManagedPod {
    try pod(controller: restartPolicy == "Always" ? "ReplicaSet" : "Job") {
      let command: JSONValue = [.string(WatchedPods.identity.supervisorPath)]
      $0["spec"]?["restartPolicy"] = .string(restartPolicy)
      $0["spec"]?["containers"] = [["name": "app", "command": command]]
      $0["status"]?["containerStatuses"] = [application.status("app")]
    }
  }

  @Test(arguments: ["Never", "OnFailure"], 0..<15)
  func aPodThatReleasesItsLockAndReportsSuccessIsSpared(policy: String, lag: Int) throws {
    var runner = runner(try pod(restartPolicy: policy, application: .running))
    runner.record = KeyRecord(held: ["a"])
    #expect(runner.run(until: 59) == [])
    runner.record = KeyRecord(held: [])
    #expect(runner.run(until: 60 + Double(lag)) == [])
    runner.view.pods = [try pod(restartPolicy: policy, application: .terminated(0))]
    #expect(runner.run(until: 300) == [])
  }

  @Test func aJobsPodIsEvictedOnceItsKubeletHasHadTimeSinceItLastHeldTheLock() throws {
    var runner = runner(try pod(restartPolicy: "Never", application: .running))
    #expect(runner.run(until: 9) == [])
    runner.record = KeyRecord(held: ["a"])
    #expect(runner.run(until: 59) == [])
    runner.record = KeyRecord(held: [])
    #expect(runner.run(until: 77) == ["76: evict a"])
  }

  @Test(arguments: ["Never", "OnFailure"])
  func aJobsPodIsSparedUntilItsKubeletHasSeenIt(policy: String) throws {
    var runner = runner(
      try pod(controller: "Job") {
        $0["spec"]?["restartPolicy"] = .string(policy)
        $0["status"] = ["phase": "Pending"]
      })
    #expect(runner.run(until: 100) == [])
    // Its application may have started since this status.
    runner.view.pods = [try pod(restartPolicy: policy, application: .unstarted)]
    #expect(runner.run(until: 117) == ["116: evict a"])
  }

  @Test(arguments: [WatchedPods.Report.unstarted, .terminated(0)])
  func aPodThatAlwaysRestartsIsEvictedInAnyState(application: WatchedPods.Report) throws {
    var runner = runner(try pod(restartPolicy: "Always", application: application))
    #expect(runner.decide(at: 20) == ["force out a"])
  }

  @Test func neitherADeferredPodNorOneWithAPermitIsEvicted() throws {
    var deferred = runner(try .running(holds: false, condition: .deferred))
    #expect(deferred.run(until: 60) == [])
    var permit = runner(try pod(), resource: .permit)
    #expect(permit.run(until: 60) == [])
  }

  @Test func aHolderWhoseStatusSaysThatItNeverRanIsSpared() throws {
    let rejected = try ManagedPod(
      WatchedPods.pod("a", phase: "Failed", reason: "OutOfcpu", sidecar: nil, application: nil) {
        $0["metadata"]?["ownerReferences"] = [["kind": "ReplicaSet", "controller": true]]
      })
    var runner = runner(rejected)
    runner.record = KeyRecord(held: ["a"])
    #expect(runner.run(until: 59) == [])
    runner.record = KeyRecord(held: [])
    #expect(runner.run(until: 60) == ["60: force out a"])
  }

  @Test func aTerminatingPodLeavesItsReplicaSetOnlyOnceItsLockHasExpired() throws {
    var runner = runner(
      try pod(isBeingDeleted: true) {
        $0["spec"]?["volumes"] = [["persistentVolumeClaim": ["claimName": "data"]]]
      })
    runner.view.volumeChecks = ["uid-a": .no]
    runner.record = KeyRecord(held: ["a"])
    #expect(runner.run(until: 59) == [])
    runner.record = KeyRecord(held: [])
    #expect(runner.run(until: 60) == ["60: orphan a"])
    runner.view.pods = [try pod(controller: nil, isBeingDeleted: true)]
    #expect(runner.run(until: 90) == ["61: wake web-1"])
  }

  @Test(
    arguments: [nil, Lookup.Answer.unknown, .message("its claim needs no attachment"), .no],
    [true, false])
  func aPodIsEvictedOrOrphanedOnlyOnceItsVolumesAreKnownToBeSafe(
    answer: Lookup.Answer?, isBeingDeleted: Bool
  ) throws {
    let pod = try pod(isBeingDeleted: isBeingDeleted) {
      $0["spec"]?["volumes"] = [["persistentVolumeClaim": ["claimName": "data"]]]
    }
    for resource in isBeingDeleted ? [ResourceKind.lock, .permit] : [.lock] {
      var runner = runner(pod, resource: resource)
      runner.view.volumeChecks["uid-a"] = answer
      let action = isBeingDeleted ? "orphan a" : "evict a"
      #expect(runner.decide(at: 20) == (answer == .no ? [action] : []))
    }
  }

  private static let fence = "fence the disks of a on node-1"
  private static let claim: JSONValue = ["persistentVolumeClaim": ["claimName": "data"]]

  /// The volumes, what their lookup says, and what happens to a ReplicaSet's, a StatefulSet's and a Job's Pod.
  static let volumeCases: [([JSONValue], Lookup.Answer?, [String?])] = [
    ([], nil, ["force out a", "force out a", "evict a"]),
    ([["emptyDir": [:]], ["csi": [:]]], nil, ["force out a", "force out a", "evict a"]),
    ([claim], .movable, ["force out a", "force out a", "evict a"]),
    ([claim, claim, ["emptyDir": [:]]], .movable, ["force out a", "force out a", "evict a"]),
    ([claim], .immovable("not listed"), ["evict a", nil, "evict a"]),
    ([claim], .no, ["evict a", nil, "evict a"]),
    ([claim], .message("no attachment"), [nil, nil, nil]),
    ([claim], .unknown, [nil, nil, nil]), ([claim], nil, [nil, nil, nil]),
    ([claim, ["name": "a", "ephemeral": [:]]], .movable, ["evict a", nil, "evict a"]),
    ([claim, ["name": "a", "iscsi": [:]]], .movable, ["evict a", nil, "evict a"]),
  ]

  @Test(arguments: volumeCases)
  func aPodIsForcedOutOnlyIfAllItsPersistentVolumesCanMove(
    volumes: [JSONValue], answer: Lookup.Answer?, expected: [String?]
  ) throws {
    for (controller, action) in zip(["ReplicaSet", "StatefulSet", "Job"], expected) {
      var runner = runner(
        try pod(controller: controller) { $0["spec"]?["volumes"] = .array(volumes) })
      runner.view.volumeChecks["uid-a"] = answer
      let isFenced = action == "force out a" && answer == .movable
      let steps = (isFenced ? [Self.fence] : []) + [action].compactMap { $0 }
      #expect(runner.run(until: 17) == steps.map { "16: \($0)" }, "\(controller)")
    }
  }

  @Test func aTerminatingPodWithAMovableDiskKeepsItsOwnerUntilItIsForcedOut() throws {
    var runner = runner(try pod(isBeingDeleted: true) { $0["spec"]?["volumes"] = [Self.claim] })
    runner.view.volumeChecks = ["uid-a": .movable]
    runner.view.deadNodes = []
    #expect(runner.run(until: 59) == [])
    runner.view.deadNodes = ["node-1"]
    #expect(runner.decide(at: 60) == [Self.fence, "force out a"])
  }

  @Test(arguments: ["ReplicaSet", "StatefulSet", "Job"], [true, false])
  func aPodWhoseDeletionFreesItsDiskIsDeletedOnlyAfterTheFence(controller: String, runs: Bool)
    throws
  {
    let pod = try pod(controller: controller) {
      $0["spec"]?["volumes"] = [Self.claim]
      $0["spec"]?["terminationGracePeriodSeconds"] = runs ? 0 : 30
      if runs { return }
      $0["status"]?["initContainerStatuses"] = []
      $0["status"]?["containerStatuses"] = [WatchedPods.Report.unstarted.status("app")]
    }
    var runner = runner(pod)
    runner.view.volumeChecks = ["uid-a": .movable]
    let steps = controller == "Job" ? [] : [Self.fence, "force out a"]
    #expect(runner.run(until: 17) == steps.map { "16: \($0)" })
    let reasons: [PodDirective.DeletionReason] = [.deadNode, .outdated, .handover, .deadNodeForced]
    let deletions = reasons.map { KeyAction.direct(pod.reference, .delete($0)) }
    #expect(KeyPlan().permitted(deletions, runner.view) == [deletions[3]])
  }

  /// Returns a rule whose first attempt to fence a StatefulSet's disk was refused after 20 seconds.
  private func runnerWithRefusedFence() throws -> RuleRunner<EvictionRule> {
    let pod = try pod(controller: "StatefulSet") { $0["spec"]?["volumes"] = [Self.claim] }
    var runner = runner(pod)
    runner.view.volumeChecks = ["uid-a": .movable]
    #expect(runner.decide(at: 20) == [Self.fence, "force out a"])
    let (fence, view) = (KeyAction.fenceDisks(of: pod.reference, on: "node-1"), runner.view)
    #expect(fence.isPrerequisite)
    _ = runner.rule.wasRefused(fence, because: "no", view)
    return runner
  }

  @Test func aRefusedFenceIsReportedUntilTheNextAttempt() throws {
    var runner = try runnerWithRefusedFence()
    #expect(runner.run(until: 25) == [])
    #expect(Array(runner.rule.unfenced.values) == [.diskNotFenced(node: "node-1", reason: "no")])
    #expect(runner.run(until: 27) == ["26: \(Self.fence)", "26: force out a"])
    #expect(runner.rule.unfenced.isEmpty)
  }

  @Test(arguments: [true, false])
  func aRefusedFenceIsForgottenOnceThePodMayStay(hasNodeReturned: Bool) throws {
    var runner = try runnerWithRefusedFence()
    if hasNodeReturned {
      runner.view.deadNodes = []
    } else {
      runner.record = KeyRecord(held: ["a"])
    }
    #expect(runner.run(until: 30) == [])
    #expect(runner.rule.unfenced.isEmpty)
  }

  @Test func leavesPodsThatNothingWouldReplace() throws {
    #expect(try pod(controller: nil).eviction == .never)
    #expect(try pod(controller: "Job", isBeingDeleted: true).eviction == .never)
    #expect(try pod(isBeingDeleted: true).eviction == .forced)
    #expect(try pod(controller: "StatefulSet", isBeingDeleted: true).eviction == .forced)
  }

  @Test(arguments: ["containers", "initContainers"], [true, false])
  func aStatefulSetsPodStaysIfItWritesToAHostPath(list: String, isReadOnly: Bool) throws {
    let pod = try pod(controller: "StatefulSet") {
      $0["spec"]?["volumes"] = [
        ["name": "host", "hostPath": [:]], ["name": "tmp", "emptyDir": [:]],
      ]
      $0["spec"]?[list] = [
        [
          "name": "app",
          "volumeMounts": [["name": "tmp"], ["name": "host", "readOnly": .bool(isReadOnly)]],
        ]
      ]
    }
    #expect(pod.eviction == (isReadOnly ? .forced : .never))
  }

  @Test func unguardedContainersKeepOnlyAStatefulSetsPodWithoutADisk() throws {
    func eviction(_ controller: String, _ names: JSONValue, _ volumes: JSONValue = []) throws
      -> ManagedPod.Eviction
    {
      try pod(controller: controller) {
        $0["metadata"]?["annotations"]?[WatchedPods.identity.unguardedContainersAnnotation] = names
        $0["spec"]?["volumes"] = volumes
      }.eviction
    }
    #expect(try eviction("StatefulSet", "logger") == .never)
    #expect(try eviction("StatefulSet", " ") == .forced)
    #expect(try eviction("ReplicaSet", "logger") == .forced)
    #expect(
      try eviction("StatefulSet", "logger", [Self.claim]) == .forcedIfMovable(otherwise: .never))
  }

  @Test func aLongTolerationKeepsAPodWithAMovableDisk() throws {
    var runner = runner(
      try pod(controller: "StatefulSet") {
        $0["spec"]?["volumes"] = [Self.claim]
        $0["spec"]?["tolerations"] = [["operator": "Exists", "tolerationSeconds": 3600]]
      })
    runner.view.volumeChecks = ["uid-a": .movable]
    #expect(runner.run(until: 60) == [])
  }

  @Test func leavesPodsThatTolerateAnUnreachableNodeForLongerThanTheDefault() throws {
    let taint = JSONValue.string(KubernetesNode.unreachableTaint)
    let cases: [(JSONValue, ManagedPod.Eviction)] = [
      (["operator": "Exists"], .never), (["key": taint, "effect": "NoExecute"], .never),
      (["key": taint, "effect": "NoExecute", "tolerationSeconds": 300], .graceful),
      (["key": taint, "effect": "NoExecute", "tolerationSeconds": 301], .never),
      (["operator": "Exists", "effect": "NoExecute", "tolerationSeconds": 3600], .never),
      (["key": taint, "value": "other"], .graceful),
      (["key": taint, "effect": "NoSchedule"], .graceful), (["key": "other"], .graceful),
    ]
    for (toleration, expected) in cases {
      let pod = try pod(controller: "Job") { $0["spec"]?["tolerations"] = [toleration] }
      #expect(pod.eviction == expected)
    }
  }

  @Test func forceDeletesAPodOnceKubernetesHasEndedItsLongToleration() throws {
    for (isBeingDeleted, expected) in [(false, ManagedPod.Eviction.never), (true, .forced)] {
      let pod = try pod(controller: "StatefulSet", isBeingDeleted: isBeingDeleted) {
        $0["spec"]?["tolerations"] = [["operator": "Exists", "tolerationSeconds": 3600]]
      }
      #expect(pod.eviction == expected)
    }
  }
}
