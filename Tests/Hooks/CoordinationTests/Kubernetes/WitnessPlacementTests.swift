import JSON
import Testing

@testable import Coordination
@testable import Kubernetes

@Suite struct WitnessPlacementTests {
  private func node(_ name: String, zone: String? = nil, taints: [String] = []) -> JSONValue {
    let labels: JSONValue = zone.map { ["topology.kubernetes.io/zone": .string($0)] } ?? [:]
    let list: [JSONValue] = taints.map { ["key": .string($0), "effect": "NoSchedule"] }
    return [
      "metadata": ["name": .string(name), "labels": labels], "spec": ["taints": .array(list)],
    ]
  }

  private func placement(_ nodes: JSONValue...) throws -> WitnessPlacement {
    let nodes = try nodes.map {
      try KubernetesNode(decoding: JSONDocument(parsing: $0.encoded).root)
    }
    return WitnessPlacement(
      nodes: Dictionary(uniqueKeysWithValues: nodes.map { ($0.name, $0) }), isListed: true)
  }

  @Test(arguments: [
    "ToBeDeletedByClusterAutoscaler", "karpenter.sh/disrupted",
    "node.cloudprovider.kubernetes.io/uninitialized",
  ])
  func aNodeThatComesOrGoesCountsAsAnother(taint: String) throws {
    let cluster = try placement(node("a"), node("b", taints: [taint]))
    #expect(!cluster.allows(witnessOn: "a", holderOn: "a"))
  }

  @Test func aWitnessSharesItsHoldersNodeOnlyIfNoOtherCanRunPods() throws {
    let controlPlane = node("b", taints: ["node-role.kubernetes.io/control-plane"])
    let cordoned = node("b", taints: ["node.kubernetes.io/unschedulable"])
    #expect(try placement(node("a")).allows(witnessOn: "a", holderOn: "a"))
    #expect(try placement(node("a"), controlPlane).allows(witnessOn: "a", holderOn: "a"))
    #expect(try !placement(node("a"), node("b")).allows(witnessOn: "a", holderOn: "a"))
    #expect(try !placement(node("a"), cordoned).allows(witnessOn: "a", holderOn: "a"))
    #expect(try placement(node("a"), node("b")).allows(witnessOn: "b", holderOn: "a"))
    let pool = try placement(node("a", taints: ["spot"]), node("b", taints: ["spot"]))
    #expect(!pool.allows(witnessOn: "a", holderOn: "a"))
    #expect(!WitnessPlacement().allows(witnessOn: "a", holderOn: "a"))
  }

  /// The reason and the time of the condition `Ready`, in a Node that was created at 09:00.
  @Test(arguments: [
    (nil, "", false), ("KubeletNotReady", "09:00:01", false),
    ("NodeStatusUnknown", "09:00:55", false),
    ("NodeStatusNeverUpdated", "09:30:00", false), ("NodeStatusUnknown", "09:30:00", true),
  ])
  func aNodeThatHasNeverBeenReadyIsNoPlace(reason: String?, time: String, counts: Bool) throws {
    var other = node("b", taints: ["node.kubernetes.io/not-ready"])
    other["metadata"]?["creationTimestamp"] = "2026-11-21T09:00:00Z"
    other["status"] = reason.map {
      [
        "conditions": [
          [
            "type": "Ready", "reason": .string($0),
            "lastTransitionTime": .string("2026-11-21T\(time)Z"),
          ]
        ]
      ]
    }
    #expect(try placement(node("a"), other).allows(witnessOn: "a", holderOn: "a") == !counts)
  }

  @Test(arguments: [("new", true), ("old", false), (nil, false)])
  func aBootCountsOnlyIfTheProcessAndItsNodeAgree(read: String?, counts: Bool) throws {
    var rebooted = node("a")
    rebooted["status"] = ["nodeInfo": ["bootID": "new", "systemUUID": "machine"]]
    let boot = try placement(rebooted).boot(of: "a", confirming: read)
    #expect(boot == (counts ? .init(id: "new", machine: "machine") : nil))
  }

  @Test func aWitnessSharesItsHoldersZoneOnlyIfThereIsNoOther() throws {
    let first = node("a", zone: "east")
    let second = node("b", zone: "east")
    #expect(try placement(first, second, node("c")).allows(witnessOn: "b", holderOn: "a"))
    let zones = try placement(first, second, node("c", zone: "west"))
    #expect(!zones.allows(witnessOn: "b", holderOn: "a"))
    #expect(zones.allows(witnessOn: "c", holderOn: "a"))
  }

  @Test func aNodeThatStillReportsIsNotOutOfService() throws {
    let taint = "node.kubernetes.io/out-of-service"
    let nodes = try placement(
      node("a", taints: [taint]), node("b", taints: [taint, KubernetesNode.unreachableTaint]))
    #expect(!nodes.isOutOfService("a"))
    #expect(nodes.isOutOfService("b"))
  }
}
