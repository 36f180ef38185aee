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
