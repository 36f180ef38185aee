import Coordination
import HookStatus
import JSON
import Kubernetes
import PodContract
import Testing

@testable import HookController
@testable import HookFacts

@Suite struct ClusterStateTests {
  private static let key = RuleRunner<ReleaseRule>.key
  private var state = ClusterState()

  private mutating func add(_ pod: ManagedPod) {
    state.apply(.updated(.init(pod), old: nil), isWatched: true, now: .zero)
  }

  private mutating func setNode(_ name: String, isUnreachable: Bool, was: Bool? = nil) {
    let old = was.map { KubernetesNode(name: name, isUnreachable: $0) }
    state.apply(
      .updated(KubernetesNode(name: name, isUnreachable: isUnreachable), old: old), isWatched: true,
      now: .zero)
  }

  private mutating func view(nodeCount: Int? = nil) -> KeyView {
    state.takeView(of: Self.key, resource: .lock, nodeCount: nodeCount, now: .zero)
  }

  @Test mutating func onlyTheLeaderLooksAfterPods() throws {
    add(try .running())
    #expect(state.takeChangedKeys() == [])
    #expect(view().pods == [])
    state.setLeader(since: .zero)
    #expect(state.takeChangedKeys() == [Self.key])
    #expect(view().pods.count == 1)
    state.setLeader(since: nil)
    #expect(state.takeChangedKeys() == [Self.key])
  }

  @Test(arguments: ["ReplicaSet", "Job"])
  mutating func aWorkloadIsFullyGuardedOnlyOnceOneOfItsPodsWasLetThrough(kind: String) throws {
    let next = WorkloadReference(kind: kind, namespace: Self.key.namespace, name: "web-2")
    state.apply(Reflector<UnguardedPodIndex.Pod>.Change.listFinished, now: .zero)
    add(try .running(owner: "\(kind)/other-1"))
    #expect(!state.isFullyGuarded(next, by: Self.key))
    add(try .running(owner: "\(kind)/web-1", condition: .deferred))
    #expect(!state.isFullyGuarded(next, by: Self.key))
    add(try .running(owner: "\(kind)/web-1"))
    #expect(state.isFullyGuarded(next, by: Self.key))
  }

  @Test mutating func aDeletedPodShowsForAWhileThatItsWorkloadIsFullyGuarded() throws {
    let pod = try ManagedPod.running(owner: "DaemonSet/agent")
    let workload = try #require(pod.controller)
    add(pod)
    state.apply(.deleted(.init(pod)), isWatched: true, now: .zero)
    state.removeExpired(now: .seconds(59))
    #expect(state.isFullyGuarded(workload, by: Self.key))
    state.removeExpired(now: .seconds(60))
    #expect(!state.isFullyGuarded(workload, by: Self.key))
  }

  @Test mutating func changesThatNoRuleReadsCostNothing() throws {
    state.setLeader(since: .zero)
    add(try .running())
    _ = state.takeChangedKeys()
    add(try .running { $0["metadata"]?["labels"]?["team"] = "a" })
    setNode("node-1", isUnreachable: false, was: false)
    setNode("node-2", isUnreachable: true, was: false)
    #expect(state.takeChangedKeys() == [])
    setNode("node-1", isUnreachable: true, was: false)
    #expect(state.takeChangedKeys() == [Self.key])
  }

  @Test mutating func exactlyOneViewShowsADeletedPod() throws {
    state.setLeader(since: .zero)
    let pod = try ManagedPod.running()
    add(pod)
    state.apply(.deleted(.init(pod)), isWatched: true, now: .zero)
    #expect(view().deletedPods == [pod])
    #expect(view().deletedPods == [])
  }

  @Test mutating func aLookupIsNotRepeatedUntilOneViewHasShownItsAnswer() throws {
    let lookup = Lookup.isGone(try ManagedPod.running().reference)
    var begun = [state.begin(lookup, for: Self.key), state.begin(lookup, for: Self.key)]
    state.finish(lookup, for: Self.key, with: .yes)
    #expect(state.takeChangedKeys() == [Self.key])
    begun.append(state.begin(lookup, for: Self.key))
    #expect(view().answers == [lookup: .yes])
    #expect(view().answers == [:])
    begun.append(state.begin(lookup, for: Self.key))
    #expect(begun == [true, false, false, true])
  }

  @Test mutating func everyReplicaRemembersItsRefusalsUntilTheyExpire() {
    state.noteRefusal(of: Self.key, until: .seconds(60))
    state.noteRefusal(of: Self.key, until: .seconds(5))
    #expect(state.takeChangedKeys() == [Self.key])
    #expect(view().refusedUntil == .seconds(60))
    state.removeExpired(now: .seconds(60))
    #expect(view().refusedUntil == nil)
  }

  @Test mutating func workloadsAreIncompleteDuringEachList() throws {
    let workload = try #require(try Deployments.workload(.replicaSet, "a"))
    state.setLeader(since: .zero)
    #expect(!view().hasAllWorkloads)
    for kind in BuiltInKind.allCases { state.apply(.listed, of: kind, isWatched: true) }
    #expect(view().hasAllWorkloads)
    state.apply(.updated(workload, old: nil), of: .replicaSet, isWatched: false)
    #expect(!view().hasAllWorkloads)
    #expect(view().workloads == [workload])
  }

  @Test(arguments: [(4, 2), (3, 0), (nil, 0)] as [(Int?, Int)])
  mutating func noNodeIsDeadIfMostAreUnreachable(nodeCount: Int?, deadCount: Int) {
    state.setLeader(since: .zero)
    setNode("node-1", isUnreachable: true)
    setNode("node-2", isUnreachable: true)
    #expect(view(nodeCount: nodeCount).deadNodes.count == deadCount)
    #expect(view(nodeCount: nodeCount).unreadyNodes.count == 2)
  }

  @Test mutating func aNodeIsUnreadyFromItsFailureUntilItIsDeleted() {
    state.setLeader(since: .zero)
    for name in ["healthy", "failed", "deleted"] { setNode(name, isUnreachable: false) }
    for name in ["failed", "deleted"] { setNode(name, isUnreachable: true) }
    state.apply(
      .deleted(KubernetesNode(name: "deleted", isUnreachable: false)), isWatched: true, now: .zero)
    #expect(view().unreadyNodes == ["failed"])
  }

  @Test func whatIsKeptOfAPodDoesNotGrowWithIt() throws {
    let long = JSONValue.string(String(repeating: "x", count: 20_000))
    let identity = WatchedPods.identity
    var object: JSONValue = [:]
    let pod = try ManagedPod.running { pod in
      var status = WatchedPods.Report.running.status("app")
      status["lastState"] = [
        "terminated": ["exitCode": 42, "message": .string(WatchedPods.fencedMessage)]
      ]
      pod["status"]?["containerStatuses"] = .array(Array(repeating: status, count: 200))
      pod["metadata"]?["ownerReferences"] = [
        ["kind": long, "name": long, "uid": long, "controller": true]
      ]
      pod["metadata"]?["annotations"]?[identity.guardAnnotation] = "true"
      pod["spec"]?["schedulingGates"] = .array(
        (0..<200).map { ["name": .string("a\($0).\(identity.queueLabel)")] })
      pod["spec"]?["terminationGracePeriodSeconds"] = .number(String(Int.max))
      object = pod
    }
    let entry = try QueueEntry(JSONDocument(parsing: object.encoded).root, kind: .pod, of: identity)
    #expect(String(reflecting: pod).utf8.count < 3000)
    #expect(String(reflecting: try #require(entry)).utf8.count < 3000)
    #expect(pod.gracePeriod == .seconds(31_536_000))
  }

  @Test func aPodThatLosesItsAnnotationsKeepsTheKeyOfItsSidecar() throws {
    let settings = SidecarSettings(key: Self.key, token: Token("t"), terms: .lock(LockTerms()))
    let arguments = JSONValue.array(settings.containerArguments.map(JSONValue.string))
    let pod = try ManagedPod.running(isStandbyReady: true) { pod in
      pod["metadata"]?["annotations"] = nil
      pod["spec"]?["initContainers"] = [
        ["name": .string(WatchedPods.identity.containerName), "args": arguments]
      ]
    }
    #expect(pod.key == Self.key)
    #expect(pod.hasHolderLabel)
  }

  @Test(arguments: ["", "a\u{0}b", String(repeating: "k", count: 4097)])
  func aKeyThatAdmissionRefusesIsIgnored(key: String) throws {
    let pod = try WatchedPods.pod {
      $0["metadata"]?["annotations"]?[WatchedPods.identity.keyAnnotation] = .string(key)
    }
    #expect(try ManagedPod(pod, of: WatchedPods.identity) == nil)
  }
}
