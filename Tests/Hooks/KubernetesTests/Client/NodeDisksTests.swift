import JSON
import TestSupport
import Testing

@testable import Kubernetes

@Suite("Kubernetes: fencing and releasing the disks of a node")
struct NodeDisksTests {
  private static let disk = "kubernetes.io/csi/disk.example^h 1"
  private static let key = "hippocampus.kaidotio.github.io/fenced-disks"
  private static let kubeletKey = "volumes.kubernetes.io/controller-managed-attach-detach"
  /// The digest is that of `printf 'h 1disk.examplen' | sha256sum`.
  private static let fence =
    "boot csi-8cb90608da9e7282640925c51db1acf9a902bd967c8482c30d8e05592621e773 \(disk)"
  private static let earlier = "earlier csi-0 kubernetes.io/csi/disk.example^g"

  private static func node(
    attached: String = disk, effect: String? = "NoExecute", fences: [String] = [],
    kubelet: String? = nil
  ) -> StubAPIServer.Response {
    let taint = effect.map { #"{"key":"node.kubernetes.io/unreachable","effect":"\#($0)"}"# }
    let mark = kubelet.map { #""\#(kubeletKey)":"\#($0)","# } ?? ""
    return .json(
      #"{"metadata":{"name":"n","resourceVersion":"7","#
        + #""annotations":{\#(mark)"\#(key)":"\#(fences.joined(separator: #"\n"#))"}},"#
        + #""spec":{"taints":[\#(taint ?? "")]},"status":{"nodeInfo":{"bootID":"boot"},"#
        + #""volumesInUse":["other","\#(disk)"],"volumesAttached":[{"name":"\#(attached)"}]}}"#)
  }

  private static func metadata(_ fences: String..., kubelet: String? = nil) -> JSONValue {
    var metadata: JSONValue = [
      "labels": [key: fences.isEmpty ? .null : "true"],
      "annotations": [key: fences.isEmpty ? .null : .string(fences.joined(separator: "\n"))],
      "resourceVersion": "7",
    ]
    if let kubelet { metadata["annotations"]?[kubeletKey] = .string(kubelet) }
    return metadata
  }

  private func expect(
    _ node: StubAPIServer.Response, returns result: Bool, sends patch: JSONValue?,
    _ change: @escaping @Sendable (NodeDisks) async throws -> Bool
  ) async throws {
    try await StubAPIServer.with([node, .json("{}")]) { client, api in
      let returned = try await change(NodeDisks(client, node: "n"))
      #expect(returned == result)
      let writes = api.requests.dropFirst()
      #expect(writes.map(\.line) == (patch == nil ? [] : ["PATCH /api/v1/nodes/n/status"]))
      #expect(writes.first?.body == patch?.encoded)
    }
  }

  @Test func aFenceNamesTheBootAndTheAttachmentAndKeepsOthers() async throws {
    let patch: JSONValue = ["metadata": Self.metadata(Self.earlier, Self.fence)]
    try await expect(Self.node(fences: [Self.earlier]), returns: true, sends: patch) {
      try await $0.fence([Self.disk, "kubernetes.io/csi/disk.example^detached"])
    }
    try await expect(Self.node(fences: [Self.fence]), returns: true, sends: nil) {
      try await $0.fence([Self.disk])
    }
  }

  @Test(arguments: [(earlier, "True"), ("boot csi-0 kubernetes.io/csi/disk.example^g", "true")])
  func onlyTheFirstFenceOfABootMarksTheKubelet(other: String, mark: String) async throws {
    let patch: JSONValue = ["metadata": Self.metadata(other, Self.fence, kubelet: mark)]
    try await expect(Self.node(fences: [other], kubelet: "true"), returns: true, sends: patch) {
      try await $0.fence([Self.disk])
    }
  }

  @Test func theKubeletsMarkEndsWithTheLastFence() async throws {
    let cases: [([String], JSONValue?)] = [
      ([Self.fence, Self.earlier], Self.metadata(Self.earlier, kubelet: "True")),
      ([Self.fence], Self.metadata(kubelet: "true")), ([], nil),
    ]
    for (fences, metadata) in cases {
      let node = Self.node(effect: nil, fences: fences, kubelet: "True")
      try await expect(node, returns: metadata != nil, sends: metadata.map { ["metadata": $0] }) {
        try await $0.lift([Self.disk])
      }
    }
  }

  @Test(arguments: [[], [fence]])
  func aReleaseKeepsTheOtherEntriesAndNeverComesWithoutTheFence(fences: [String]) async throws {
    let patch: JSONValue = [
      "metadata": Self.metadata(Self.fence), "status": ["volumesInUse": ["other"]],
    ]
    try await expect(Self.node(fences: fences), returns: true, sends: patch) {
      try await $0.release([Self.disk])
    }
  }

  @Test(arguments: [node(effect: "NoSchedule"), node(effect: nil), .json(404, "{}")])
  func nothingIsFencedOrReleasedUnlessTheNodeIsUnreachable(node: StubAPIServer.Response)
    async throws
  {
    try await expect(node, returns: false, sends: nil) { try await $0.fence([Self.disk]) }
    try await expect(node, returns: false, sends: nil) { try await $0.release([Self.disk]) }
  }

  @Test func aDiskThatIsDetachedKeepsItsEntry() async throws {
    try await expect(Self.node(attached: "other"), returns: false, sends: nil) {
      try await $0.release([Self.disk])
    }
  }

  @Test func theLastFenceTakesTheLabelAlongAndNoneIsLiftedFromALostNode() async throws {
    let cases: [(StubAPIServer.Response, JSONValue?)] = [
      (Self.node(effect: nil, fences: [Self.fence, Self.earlier]), Self.metadata(Self.earlier)),
      (Self.node(effect: nil, fences: [Self.fence]), Self.metadata()),
      (Self.node(effect: nil), nil), (Self.node(effect: "NoSchedule", fences: [Self.fence]), nil),
    ]
    for (node, metadata) in cases {
      try await expect(node, returns: metadata != nil, sends: metadata.map { ["metadata": $0] }) {
        try await $0.lift([Self.disk])
      }
    }
  }
}
