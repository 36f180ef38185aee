import JSON
import Kubernetes
import PodContract
import TestSupport
import Testing

@testable import HookController
@testable import HookFacts

@Suite struct UnguardedPodIndexTests {
  private static let owners = [
    ("ReplicaSet", "web-1"), ("ReplicaSet", "web-2"), ("ReplicaSet", "api-1"),
    ("StatefulSet", "web"),
  ].flatMap { kind, name in
    ["a", "b"].map { WorkloadReference(kind: kind, namespace: $0, name: name) }
  }

  private func pod(_ uid: String, of owner: WorkloadReference) throws -> UnguardedPodIndex.Pod {
    let reference: JSONValue = [
      "apiVersion": owner.kind == "Job" ? "batch/v1" : "apps/v1", "kind": .string(owner.kind),
      "name": .string(owner.name), "controller": true,
    ]
    let object: JSONValue = [
      "metadata": [
        "namespace": .string(owner.namespace), "name": .string(uid), "uid": .string(uid),
        "ownerReferences": [reference],
      ]
    ]
    return .init(try JSONDocument(parsing: object.encoded).root, of: .exactlyOne(variant: nil))
  }

  private func listed(_ pods: UnguardedPodIndex.Pod...) -> UnguardedPodIndex {
    var index = UnguardedPodIndex()
    for change in [.listStarted] + pods.map(Reflector.Change.upserted) + [.listFinished] {
      _ = index.apply(change)
    }
    return index
  }

  @Test(arguments: 0..<5 as Range<UInt64>)
  func itKnowsWhichWorkloadsHavePodsThroughChangesAndLists(seed: UInt64) throws {
    var random = SeededRandom(seed: seed)
    var index = listed()
    var pods: [String: WorkloadReference] = [:]
    for _ in 0..<200 {
      let uid = "pod-\(Int.random(in: 0..<6, using: &random))"
      let new = Bool.random(using: &random) ? Self.owners.randomElement(using: &random) : nil
      let old = exchange(&pods[uid], with: new)
      if Int.random(in: 0..<10, using: &random) == 0 {
        // The watch has missed this change.
        _ = index.apply(.listStarted)
        for (uid, owner) in pods { _ = index.apply(.upserted(try pod(uid, of: owner))) }
        _ = index.apply(.listFinished)
      } else if let new {
        _ = index.apply(.upserted(try pod(uid, of: new)))
      } else if let old {
        _ = index.apply(.deleted(try pod(uid, of: old)))
      }
      for owner in Self.owners {
        let expected = pods.values.contains { $0.workload == owner.workload }
        #expect(index.mayHavePods(of: owner) == expected)
      }
    }
  }

  @Test(arguments: [true, false])
  func podsThatAReadHasFoundCountUntilTheyAreKnownToBeGone(isSeenByWatch: Bool) throws {
    let owner = Self.owners[0]
    var index = listed()
    index.note(2, of: owner)
    #expect(index.mayHavePods(of: owner))
    if isSeenByWatch {
      _ = index.apply(.upserted(try pod("late", of: owner)))
      _ = index.apply(.deleted(try pod("late", of: owner)))
    } else {
      index.note(0, of: owner)
    }
    #expect(!index.mayHavePods(of: owner))
  }

  @Test(arguments: [("a", true), ("b", false)])
  func anyJobOfANamespaceMayBelongToTheSameCronJob(namespace: String, mayHavePods: Bool) throws {
    let index = listed(try pod("old", of: .init(kind: "Job", namespace: "a", name: "by-hand")))
    let job = WorkloadReference(kind: "Job", namespace: namespace, name: "report-1")
    #expect(index.mayHavePods(of: job) == mayHavePods)
  }
}
