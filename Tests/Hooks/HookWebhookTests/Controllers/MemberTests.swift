import JSON
import Kubernetes
import PodContract
import PodInjection
import Testing

@testable import HookController
@testable import HookFacts

@Suite struct MemberTests {
  private func statefulSet(
    replicas: Int = 3, pods: Int, ready: Int, isParallel: Bool = false, start: Int = 0
  ) throws -> GuardedWorkload {
    let workload = try Deployments.workload(.statefulSet, "db", replicas: replicas, pods: pods) {
      $0["spec"]?["template"]?["metadata"]?["annotations"]?[WatchedPods.identity.keyAnnotation] =
        "k-$(POD_NAME)"
      $0["spec"]?["podManagementPolicy"] = isParallel ? "Parallel" : "OrderedReady"
      $0["spec"]?["ordinals"] = ["start": .number(String(start))]
      $0["status"]?["readyReplicas"] = .number(String(ready))
      $0["status"]?["updatedReplicas"] = .number(String(pods))
    }
    return try #require(workload)
  }

  @Test func eachPodHasAKeyWithOneReplica() throws {
    let members = try #require(try statefulSet(pods: 3, ready: 3, start: 5).members)
    #expect(members.map(\.key.key) == ["k-db-5", "k-db-6", "k-db-7"])
    #expect(members.allSatisfy { $0.replicas == 1 && $0.policy == .deny })
  }

  @Test func aLargeNumberOfReplicasCostsNothingUntilThePodsExist() throws {
    #expect(try statefulSet(replicas: 1_000_000, pods: 2, ready: 2).members?.count == 3)
  }

  @Test(arguments: [(2, false, true), (1, false, false), (1, true, true)])
  func aMemberIsMissingIfItsStatefulSetWouldCreateIt(ready: Int, isParallel: Bool, isMissing: Bool)
    throws
  {
    let members = try #require(
      try statefulSet(pods: 2, ready: ready, isParallel: isParallel).members)
    #expect(members[2].isMissingPods(beside: []) == isMissing)
    let first = try ManagedPod.running("db-0", owner: "StatefulSet/db")
    #expect(!members[0].isMissingPods(beside: [first]))
  }

  @Test func theCacheForgetsTheKeysOfMembersThatAreNoLongerWanted() throws {
    var state = ClusterState()
    state.setLeader(since: .zero)
    func keys() -> [String] {
      ["k-$(POD_NAME)", "k-db-0", "k-db-1", "k-db-2"].filter { name in
        let key = NamespacedKey(namespace: "demo", key: name)
        return !state.takeView(of: key, resource: .lock, nodeCount: 1, now: .zero).workloads.isEmpty
      }
    }
    state.apply(
      .updated(try statefulSet(pods: 3, ready: 3), old: nil), of: .statefulSet, isWatched: true)
    #expect(keys() == ["k-db-0", "k-db-1", "k-db-2"])
    let smaller = try statefulSet(replicas: 1, pods: 3, ready: 3)
    state.apply(.updated(smaller, old: nil), of: .statefulSet, isWatched: true)
    #expect(keys() == ["k-db-0"])
    state.removeWorkload(uid: "db")
    #expect(keys() == [])
  }
}
