import JSON
import Testing

@testable import HookWebhook
@testable import Kubernetes

@Suite struct ReplicaSpreadTests {
  private static let cordon = "node.kubernetes.io/unschedulable"

  private static func node(
    _ name: String, zone: String? = nil, taint: String? = nil, system: String = "linux"
  ) throws
    -> KubernetesNode
  {
    var labels: JSONValue = ["kubernetes.io/os": .string(system)]
    labels["topology.kubernetes.io/zone"] = zone.map(JSONValue.string)
    let node: JSONValue = [
      "metadata": [
        "name": .string(name),
        "labels": labels,
      ],
      "spec": ["taints": taint.map { [["key": .string($0), "effect": "NoSchedule"]] } ?? []],
    ]
    return try KubernetesNode(decoding: JSONDocument(parsing: node.encoded).root)
  }

  /// A higher number means a newer Pod.
  private static func replica(_ number: Int, on node: String?, isReady: Bool = true) -> PodReplica {
    PodReplica(
      reference: ObjectReference(namespace: "hook", name: "hook-\(number)", uid: "\(number)"),
      node: node,
      isReady: isReady, createdAt: String(100_000 + number), fit: NodeFit(spec: [:]))
  }

  private static func byName(_ nodes: [KubernetesNode]) -> [String: KubernetesNode] {
    Dictionary(uniqueKeysWithValues: nodes.map { ($0.name, $0) })
  }

  private func evicted(
    by name: String = "hook-1", _ replicas: [PodReplica], _ nodes: KubernetesNode...
  ) -> String? {
    var spread = ReplicaSpread(replica: name)
    return spread.decide(replicas, nodes: Self.byName(nodes))?.reference.name
  }

  private let together = [replica(2, on: "a"), replica(1, on: "a")]

  @Test func onlyTheOldestReplicaMovesTheNewestOffASharedNode() throws {
    #expect(try evicted(together, Self.node("a"), Self.node("b")) == "hook-2")
    #expect(try evicted(by: "hook-2", together, Self.node("a"), Self.node("b")) == nil)
  }

  @Test func nothingMovesOnOneNode() throws {
    #expect(try evicted(together, Self.node("a")) == nil)
  }

  @Test func nothingMovesWithoutASecondReadyReplica() throws {
    let starting = Self.replica(2, on: "a", isReady: false)
    for replicas in [[together[1]], [together[1], starting]] {
      #expect(try evicted(replicas, Self.node("a"), Self.node("b")) == nil)
    }
  }

  @Test(arguments: [
    cordon, KubernetesNode.unreachableTaint, "node-role.kubernetes.io/control-plane",
  ])
  func nothingMovesToATaintedNode(taint: String) throws {
    #expect(try evicted(together, Self.node("a"), Self.node("b", taint: taint)) == nil)
  }

  @Test func nothingMovesToAnotherPlatform() throws {
    #expect(try evicted(together, Self.node("a"), Self.node("b", system: "windows")) == nil)
  }

  @Test(arguments: [
    ("east", "west", true), ("east", "east", false), ("east", nil, false), ("north", "west", false),
  ])
  func replicasOnTwoNodesMoveOnlyIfTheyShareAZoneAndThereIsAnother(
    second: String, third: String?, moves: Bool
  ) throws {
    let pod = try evicted(
      [Self.replica(1, on: "a"), Self.replica(2, on: "b")], Self.node("a", zone: "east"),
      Self.node("b", zone: second), Self.node("c", zone: third))
    #expect(pod == (moves ? "hook-2" : nil))
  }

  /// The bits of `history` say whether the scheduler uses the other node after each eviction.
  @Test func eachUncordonCausesAtMostOneEvictionAndNoneIsMissed() throws {
    let open = try Self.byName([Self.node("a"), Self.node("b")])
    let cordoned = try Self.byName([Self.node("a"), Self.node("b", taint: Self.cordon)])
    for history in 0..<256 {
      var spread = ReplicaSpread(replica: "hook-0")
      let oldest = Self.replica(0, on: "a")
      for round in 1...8 {
        var newest = Self.replica(2 * round, on: "a")
        #expect(spread.decide([oldest, newest], nodes: cordoned) == nil)
        #expect(spread.decide([oldest, newest], nodes: open)?.reference == newest.reference)
        spread.didEvict()
        let fits = history >> (round - 1) & 1 == 1
        newest = Self.replica(2 * round + 1, on: fits ? "b" : "a")
        let pending = Self.replica(2 * round + 1, on: nil, isReady: false)
        for replicas in [[oldest], [oldest, pending], [oldest, newest], [oldest, newest]] {
          #expect(spread.decide(replicas, nodes: open) == nil)
        }
        #expect(spread.sharesNode == !fits)
      }
    }
  }
}
