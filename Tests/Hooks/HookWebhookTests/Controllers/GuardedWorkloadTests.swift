import PodContract
import JSON
import Kubernetes
import Testing

@testable import HookController
@testable import HookFacts

@Suite struct GuardedWorkloadTests {
  /// The kind, its spec and status, and how many Pods it is missing. Nil if the cache drops it.
  static let cases: [(BuiltInKind, JSONValue, JSONValue, Int?)] = [
    (.replicaSet, ["replicas": 2], ["replicas": 1], 1), (.replicaSet, ["replicas": 0], [:], nil),
    (.statefulSet, ["replicas": 1], ["replicas": 1], 0),
    (.daemonSet, [:], ["desiredNumberScheduled": 2, "currentNumberScheduled": 1], 1),
    (.job, ["parallelism": 1, "completions": 1], ["failed": 1], 1),
    (.job, ["parallelism": 3, "completions": 3], ["active": 1, "succeeded": 2], 0),
    (.job, ["parallelism": 3], ["active": 1, "succeeded": 1], nil),
    (.job, [:], ["conditions": [["type": "Failed", "status": "True"]]], nil),
    (.job, [:], ["conditions": [["type": "Suspended", "status": "False"]]], 1),
  ]

  @Test(arguments: cases)
  func aWorkloadIsMissingOnlyThePodsThatItWouldCreate(
    kind: BuiltInKind, spec: JSONValue, status: JSONValue, missing: Int?
  ) throws {
    let workload = try Deployments.workload(kind, "a") {
      let template = $0["spec"]?["template"]
      $0["spec"] = spec
      $0["spec"]?["template"] = template
      $0["status"] = status
    }
    #expect(workload.map { $0.replicas - $0.podCount } == missing)
  }

  @Test func anUnguardedWorkloadIsNotKept() throws {
    #expect(try Deployments.workload(.replicaSet, "a") { $0["spec"]?["template"] = [:] } == nil)
  }

  @Test func whatIsKeptOfAWorkloadDoesNotGrowWithIt() throws {
    let long = JSONValue.string(String(repeating: "x", count: 20_000))
    let workload = try Deployments.workload(.replicaSet, "a") {
      $0["metadata"]?["ownerReferences"] = [["kind": long, "name": long, "controller": true]]
      $0["spec"]?["template"]?["metadata"]?["annotations"]?[WatchedPods.identity.keyAnnotation] =
        long
    }
    #expect(String(reflecting: try #require(workload)).utf8.count < 1500)
  }
}
