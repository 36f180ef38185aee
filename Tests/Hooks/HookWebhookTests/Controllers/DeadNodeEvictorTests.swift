import Coordination
import Core
import HookStatus
import JSON
import Kubernetes
import Logging
import PodContract
import TestSupport
import Testing

@testable import HookTestSupport
@testable import HookWebhook

@Suite("Reaper: eviction from dead nodes")
struct DeadNodeEvictorTests {
  private let time = ManualTime()
  private let store: ScriptedStore
  private let evicted = Observed<[String]>([])
  private let evictor: DeadNodeEvictor

  init() {
    store = ScriptedStore(time: time)
    evictor = DeadNodeEvictor(.locks(store), time: time, logger: Logger(label: "test")) {
      [evicted] pod in evicted.update { $0.append(pod.reference.name) }
    }
    list(unreachable: ["node-1"], reachable: ["node-2"])
  }

  private func list(unreachable: [String], reachable: [String]) {
    evictor.apply(.listStarted)
    for name in unreachable + reachable {
      evictor.apply(
        .upserted(KubernetesNode(name: name, isUnreachable: unreachable.contains(name))))
    }
    evictor.apply(.listFinished)
  }

  private func pod(
    _ name: String = "app-0", node: String = "node-1", controller: String? = "ReplicaSet",
    isBeingDeleted: Bool = false, edit: (inout JSONValue) -> Void = { _ in }
  ) throws -> ManagedPod {
    try WatchedPods.managed(
      WatchedPods.pod(name, node: node, isReady: true, isBeingDeleted: isBeingDeleted) { pod in
        if let controller {
          pod["metadata"]?["ownerReferences"] = [["kind": .string(controller), "controller": true]]
        }
        edit(&pod)
      })
  }

  private func evictions(of pods: ManagedPod...) async -> [String] {
    await evictor.evictExpired(of: pods)
    return evicted.update { names in
      defer { names = [] }
      return names.sorted()
    }
  }

  private func request(_ name: String) async throws {
    _ = try await store.acquire(
      Example.key, as: Holder(pod: name, podUID: "uid-\(name)", since: 0), ttl: .seconds(60),
      waiter: Waiter(id: name), deadline: .zero)
  }

  @Test func evictsAHolderOnlyOnceItsLockHasExpired() async throws {
    try await request("holder")
    time.advance(by: .seconds(59))
    try await request("standby")
    let pods = try (pod("holder"), pod("standby"), pod("elsewhere", node: "node-2"))
    #expect(await evictions(of: pods.0, pods.1, pods.2) == [])
    time.advance(by: .seconds(1))
    #expect(await evictions(of: pods.0, pods.1, pods.2) == ["holder"])
  }

  @Test func sparesAHolderWhoseStatusSaysThatItNeverRan() async throws {
    let rejected = try WatchedPods.managed(
      WatchedPods.pod(
        "holder", phase: "Failed", reason: "OutOfcpu", sidecar: nil, application: nil
      ) { $0["metadata"]?["ownerReferences"] = [["kind": "ReplicaSet", "controller": true]] })
    try #require(rejected.stage == .rejected)
    try await request("holder")
    time.advance(by: .seconds(59))
    #expect(await evictions(of: rejected) == [])
    time.advance(by: .seconds(1))
    #expect(await evictions(of: rejected) == ["holder"])
  }

  @Test func evictsNothingDuringOrRightAfterAnOutage() async throws {
    #expect(try await evictions(of: pod()) == [])
    time.advance(by: DeadNodeEvictor.settlingTime)
    store.fail(.inspect)
    #expect(try await evictions(of: pod()) == [])
    store.recover()
    list(unreachable: ["node-1", "node-3"], reachable: ["node-2"])
    #expect(try await evictions(of: pod()) == [])
    evictor.apply(.upserted(KubernetesNode(name: "node-3", isUnreachable: false)))
    #expect(try await evictions(of: pod()) == ["app-0"])
  }

  @Test func leavesPodsThatNothingWouldReplace() throws {
    #expect(try pod(controller: "Job").eviction == .graceful)
    #expect(try pod(controller: nil).eviction == .never)
    #expect(try pod(controller: "StatefulSet").eviction == .never)
    #expect(try pod(controller: "Job", isBeingDeleted: true).eviction == .never)
    let forced = try pod(controller: "StatefulSet", isBeingDeleted: true) {
      $0["metadata"]?["annotations"]?[WatchedPods.identity.forceDeleteAnnotation] = "true"
    }
    #expect(forced.eviction == .forced)
  }

  @Test func forceDeletesThePodsOfAReplicaSetUnlessTheyHavePersistentVolumes() throws {
    #expect(try pod().eviction == .forced)
    #expect(try pod(isBeingDeleted: true).eviction == .forced)
    let cases: [(JSONValue, ManagedPod.Eviction)] = [
      (["emptyDir": [:]], .forced), (["persistentVolumeClaim": ["claimName": "data"]], .graceful),
      (["ephemeral": ["volumeClaimTemplate": [:]]], .graceful),
      (["name": "a", "iscsi": [:]], .graceful), (["name": "a", "csi": [:]], .forced),
    ]
    for (volume, expected) in cases {
      #expect(try pod { $0["spec"]?["volumes"] = [volume] }.eviction == expected)
    }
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
        $0["metadata"]?["annotations"]?[WatchedPods.identity.forceDeleteAnnotation] = "true"
        $0["spec"]?["tolerations"] = [["operator": "Exists", "tolerationSeconds": 3600]]
      }
      #expect(pod.eviction == expected)
    }
  }
}
