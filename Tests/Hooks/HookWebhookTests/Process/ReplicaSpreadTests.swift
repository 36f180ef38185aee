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
  private static func replica(
    _ number: Int, on node: String?, isReady: Bool = true, spec: JSONValue = [:],
    movedAt: Int? = nil
  ) -> PodReplica {
    PodReplica(
      reference: ObjectReference(namespace: "hook", name: "hook-\(number)", uid: "\(number)"),
      node: node,
      isReady: isReady, createdAt: 100_000 + number, fit: NodeFit(spec: spec), movedAt: movedAt)
  }

  private static func byName(_ nodes: [KubernetesNode]) -> [String: KubernetesNode] {
    Dictionary(uniqueKeysWithValues: nodes.map { ($0.name, $0) })
  }

  private func mover(
    by name: String = "hook-1", _ replicas: [PodReplica], _ nodes: KubernetesNode...
  ) -> String? {
    var spread = ReplicaSpread(replica: name)
    return spread.decide(replicas, nodes: Self.byName(nodes))?.reference.name
  }

  private let together = [replica(2, on: "a"), replica(1, on: "a")]

  @Test func onlyTheOldestReplicaBeginsAMove() throws {
    #expect(try mover(together, Self.node("a"), Self.node("b")) == "hook-1")
    #expect(try mover(by: "hook-2", together, Self.node("a"), Self.node("b")) == nil)
  }

  @Test func nothingMovesOnOneNode() throws {
    #expect(try mover(together, Self.node("a")) == nil)
  }

  @Test func nothingMovesWithoutASecondReadyReplica() throws {
    let starting = Self.replica(2, on: "a", isReady: false)
    for replicas in [[together[1]], [together[1], starting]] {
      #expect(try mover(replicas, Self.node("a"), Self.node("b")) == nil)
    }
  }

  @Test(arguments: [
    cordon, KubernetesNode.unreachableTaint, "node-role.kubernetes.io/control-plane",
  ])
  func nothingMovesToATaintedNode(taint: String) throws {
    #expect(try mover(together, Self.node("a"), Self.node("b", taint: taint)) == nil)
  }

  @Test func nothingMovesToAnotherPlatform() throws {
    #expect(try mover(together, Self.node("a"), Self.node("b", system: "windows")) == nil)
  }

  @Test(arguments: [
    ("east", "west", true), ("east", "east", false), ("east", nil, false), ("north", "west", false),
  ])
  func replicasOnTwoNodesMoveOnlyIfTheyShareAZoneAndThereIsAnother(
    second: String, third: String?, moves: Bool
  ) throws {
    let pod = try mover(
      [Self.replica(1, on: "a"), Self.replica(2, on: "b")], Self.node("a", zone: "east"),
      Self.node("b", zone: second), Self.node("c", zone: third))
    #expect(pod == (moves ? "hook-1" : nil))
  }

  static let specs: [(JSONValue, Bool)] = [
    (["priority": 1000, "preemptionPolicy": "Never"], true), (["priority": 0], true),
    (["priority": 1000, "preemptionPolicy": "PreemptLowerPriority"], false),
    (["hostNetwork": true], false),
  ]

  @Test(arguments: specs)
  func nothingMovesThatWouldPreemptOrCannotSurge(spec: JSONValue, moves: Bool) throws {
    let replicas = [1, 2].map { Self.replica($0, on: "a", spec: spec) }
    #expect(try mover(replicas, Self.node("a"), Self.node("b")) == (moves ? "hook-1" : nil))
  }

  /// The replicas come from an earlier move, and started before or during the drain.
  @Test(arguments: [true, false])
  func eachUncordonCausesOneMoveEvenIfTheSchedulerIgnoresIt(startedBefore: Bool) throws {
    let open = try Self.byName([Self.node("a"), Self.node("b")])
    let cordoned = try Self.byName([Self.node("a"), Self.node("b", taint: Self.cordon)])
    let replicas = [0, 1].map { Self.replica($0, on: "a", movedAt: 100_000) }
    var spread = ReplicaSpread(replica: "hook-0")
    if startedBefore { #expect(spread.decide(replicas, nodes: open) == nil) }
    for _ in 0..<3 {
      #expect(spread.decide(replicas, nodes: cordoned) == nil)
      #expect(spread.decide(replicas, nodes: open) != nil)
      spread.didRestart()
      #expect(spread.decide(replicas, nodes: open) == nil)
      #expect(spread.sharesNode)
    }
  }

  /// The taints of the replica's node and of the other, whether the second replica has a node, and the result.
  @Test(arguments: [
    (cordon, "control-plane", false, true), (cordon, cordon, false, true),
    (cordon, nil, false, false),
    (cordon, "control-plane", true, false),
    (KubernetesNode.unreachableTaint, "control-plane", false, false),
  ])
  func aReplicaGivesWayOnlyToADrainThatLeavesNoNode(
    own: String, other: String?, isScheduled: Bool, blocksDrain: Bool
  ) throws {
    var spread = ReplicaSpread(replica: "hook-1")
    let replicas = [
      Self.replica(1, on: "a"), Self.replica(2, on: isScheduled ? "a" : nil, isReady: isScheduled),
    ]
    _ = spread.decide(
      replicas,
      nodes: Self.byName([try Self.node("a", taint: own), try Self.node("b", taint: other)]))
    #expect(spread.blocksDrain == blocksDrain)
  }

  @Test func aReplicaThatIsTiedToItsNodeStaysForTheApplicationsOnOthers() throws {
    var spread = ReplicaSpread(replica: "hook-1")
    let spec: JSONValue = ["nodeSelector": ["topology.kubernetes.io/zone": "east"]]
    let replicas = [
      Self.replica(1, on: "a", spec: spec), Self.replica(2, on: nil, isReady: false, spec: spec),
    ]
    let nodes = [try Self.node("a", zone: "east", taint: Self.cordon), try Self.node("b")]
    _ = spread.decide(replicas, nodes: Self.byName(nodes))
    #expect(!spread.blocksDrain)
  }
}
