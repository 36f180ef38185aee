import JSON
import TestSupport
import Testing

@testable import Kubernetes

@Suite("Kubernetes: disks that can leave a dead node")
struct DiskClientTests {
  private typealias Response = StubAPIServer.Response

  private static let disk = "kubernetes.io/csi/disk.example^h"
  private static let reference = ObjectReference(namespace: "shop", name: "a", uid: "a")
  private static let claim = Response.json(#"{"spec":{"volumeName":"pv"}}"#)
  private static let owner =
    #""ownerReferences":[{"kind":"StatefulSet","name":"db","controller":true}]"#
  private static let workload = template(spec: "{}")

  private static func template(spec: String, isGuarded: Bool = true) -> Response {
    .json(
      #"{"spec":{"template":{"metadata":{"annotations":{"guard":"\#(isGuarded)"}},"spec":\#(spec)}}}"#
    )
  }

  private static func pod(
    _ name: String = "a", node: String = "n", claim: String = "data", metadata: String = owner,
    gate: String = ""
  ) -> String {
    #"{"metadata":{"namespace":"shop","name":"\#(name)","uid":"\#(name)",\#(metadata)},"#
      + #""spec":{"nodeName":"\#(node)","schedulingGates":[{"name":"\#(gate)"}],"#
      + #""volumes":[{"persistentVolumeClaim":{"claimName":"\#(claim)"}}]}}"#
  }

  private static func list(_ pods: String...) -> Response {
    .json(#"{"metadata":{"resourceVersion":"1"},"items":[\#(pods.joined(separator: ","))]}"#)
  }

  private static func volume(driver: String = "disk.example", mode: String = "ReadWriteOnce")
    -> Response
  {
    .json(
      #"{"spec":{"csi":{"driver":"\#(driver)","volumeHandle":"h"},"accessModes":["\#(mode)"]}}"#)
  }

  private static func node(attached: String = disk, effect: String = "NoExecute") -> Response {
    .json(
      #"{"metadata":{"name":"n","resourceVersion":"7"},"#
        + #""spec":{"taints":[{"key":"node.kubernetes.io/unreachable","effect":"\#(effect)"}]},"#
        + #""status":{"volumesInUse":["other","\#(disk)"],"volumesAttached":[{"name":"\#(attached)"}]}}"#
    )
  }

  private static func client(_ client: KubernetesClient) -> DiskClient {
    DiskClient(
      client, drivers: ["disk.example"],
      marks: .init(
        guardAnnotation: "guard", managedLabel: "managed", gate: "gate",
        excludedNodesAnnotation: "excluded"))
  }

  private static let guarded = owner + #","labels":{"managed":"true"}"#

  /// The responses after the Pod, and the words of the obstacle.
  static let cases: [([StubAPIServer.Response], String?)] = [
    ([node(), claim, volume(), list(pod(), pod("b", claim: "other")), list(), workload], nil),
    ([node(), claim, volume(mode: "ReadWriteOncePod"), list(), list(), workload], nil),
    (
      [node(), claim, volume(), list(), list(pod("b", node: "", metadata: guarded)), workload], nil
    ),
    (
      [node(), claim, volume(driver: "other.example")],
      "the driver other.example, which is not among"
    ),
    ([node(), claim, .json(#"{"spec":{"nfs":{}}}"#)], "the driver nfs"),
    ([node(), claim, volume(mode: "ReadWriteMany")], "a volume with ReadWriteMany"),
    ([node(), .json(404, "{}")], "has no PersistentVolume"),
    ([node(attached: "other"), claim, volume()], "is not attached"),
    (
      [node(), claim, volume(), list(pod("b", metadata: guarded))], "Pod b also uses its claim data"
    ),
    (
      [node(), claim, volume(), list(), list(pod("b", node: ""))], "Pod b also uses its claim data"
    ),
    (
      [
        node(), claim, volume(), list(), list(),
        template(spec: #"{"nodeName":"n"}"#),
      ],
      "sets nodeName"
    ),
    (
      [node(), claim, volume(), list(), list(), template(spec: "{}", isGuarded: false)],
      "would not be guarded"
    ),
    ([node(), claim, volume(), list(), list(), .json(404, "{}")], "would not be guarded"),
  ]

  @Test(arguments: cases)
  func onlyAnAttachedDiskThatNoOtherPodCanUseThereMoves(
    responses: [StubAPIServer.Response], words: String?
  ) async throws {
    let obstacle = try await StubAPIServer.with([.json(Self.pod())] + responses) { client, _ in
      try await Self.client(client).obstacle(toMoving: Self.reference)
    }
    #expect(obstacle.map { $0.contains(words ?? "\n") } == words.map { _ in true })
  }

  @Test func aListThatFailsIsNoAnswer() async throws {
    let responses = [.json(Self.pod()), Self.node(), Self.claim, Self.volume(), .json(500, "{}")]
    await #expect(throws: KubernetesError.self) {
      try await StubAPIServer.with(responses) { client, _ in
        try await Self.client(client).obstacle(toMoving: Self.reference)
      }
    }
  }

  @Test(arguments: [("", "", true), ("gate", "", false), ("", "m,n", false), ("", "m", true)])
  func aNodeIsExposedToAPodThatIsNeitherGatedNorKeptOffIt(
    gate: String, excluded: String, isExposed: Bool
  )
    async throws
  {
    let pending = Self.pod(
      "c", node: "", metadata: #""annotations":{"excluded":"\#(excluded)"}"#, gate: gate)
    let responses = [
      .json(Self.pod()), Self.claim, Self.volume(), Self.list(Self.pod("b")), Self.list(pending),
    ]
    let usage = try await StubAPIServer.with(responses) { client, _ in
      try await Self.client(client).usage(
        of: Self.reference, on: ["n": [Self.disk], "far": ["other"]])
    }
    #expect(
      usage
        == .init(
          disks: [Self.disk], shared: ["n": [Self.disk]], exposedNodes: isExposed ? ["n"] : []))
  }

  @Test func anExclusionNarrowsEachTermOfTheOwnersAffinity() {
    let field = "requiredDuringSchedulingIgnoredDuringExecution"
    let terms: JSONValue = [["matchExpressions": ["a"]], ["matchFields": ["b"]]]
    let pod: JSONValue = [
      "spec": ["affinity": ["nodeAffinity": [field: ["nodeSelectorTerms": terms]]]]
    ]
    let patch = Placement.excluding(nodes: ["n"], annotation: "excluded").patch(
      removing: "gate", from: pod)
    let other: JSONValue = ["key": "metadata.name", "operator": "NotIn", "values": ["n"]]
    let expected: JSONValue = [
      ["matchExpressions": ["a"], "matchFields": [other]], ["matchFields": ["b", other]],
    ]
    #expect(patch["spec"]?["affinity"]?["nodeAffinity"]?[field]?["nodeSelectorTerms"] == expected)
    #expect(patch["metadata"]?["annotations"]?["excluded"] == "n")
  }
}
