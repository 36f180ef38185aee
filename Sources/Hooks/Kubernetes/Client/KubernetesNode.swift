package import Core
import FoundationEssentials
import JSON
package import Logging

/// The fields of a Node that show where it is, and whether Kubernetes has given up on it.
package struct KubernetesNode: Sendable {
  /// The taint of a node whose kubelet has stopped reporting.
  package static let unreachableTaint = "node.kubernetes.io/unreachable"

  /// One run of one machine's kernel, from `status.nodeInfo`. Just after a reboot, a Node still has the earlier one.
  package struct Boot: Sendable, Equatable, Codable {
    /// The content of `/proc/sys/kernel/random/boot_id`.
    package let id: String
    /// The machine's `systemUUID`. Nil if it has none.
    package let machine: String?

    package init(id: String, machine: String?) {
      self.id = id
      self.machine = machine
    }
  }

  /// A node that is not ready within this time after its registration, and has not changed since, never was.
  private static let registrationTime: TimeInterval = 120

  package let name: String
  /// Nil until its kubelet has reported one.
  package var boot: Boot?
  /// False if its kubelet has not come up since its registration.
  package private(set) var hasBeenReady = true
  /// Whether it has ``unreachableTaint`` with the effect `NoExecute`. Kubernetes adds that slowly, and
  /// not at all if most nodes fail together
  /// (https://kubernetes.io/docs/concepts/architecture/nodes/#rate-limits-on-eviction).
  package let isUnreachable: Bool
  /// Whether its kubelet reports, and can run containers. The taints that say otherwise come at once.
  package internal(set) var isReady: Bool
  /// Whether it has ``unreachableTaint`` with any effect, so that its status may be out of date.
  package internal(set) var isSilent: Bool
  /// The CSI volumes that its kubelet has mounted or waits for, by their ``CSIVolume/name``.
  package internal(set) var volumesInUse: Set<String> = []
  /// The CSI volumes that are attached to it. Kubernetes removes an entry before it begins to detach.
  package internal(set) var volumesAttached: Set<String> = []
  var fences = DiskFences()
  /// The value of the label `topology.kubernetes.io/zone`.
  package private(set) var zone: String?
  /// The taints that reserve it for some Pods, as `key=value`. Those that pass are left out.
  package private(set) var lastingTaints: Set<String> = []
  /// Whether it is not ready, and an operator has confirmed with a taint that it is off
  /// (https://kubernetes.io/docs/concepts/cluster-administration/node-shutdown/).
  package private(set) var isOutOfService = false
  /// For ``NodeFit``.
  private(set) var labels: JSONValue = [:]
  private(set) var taints: [JSONValue] = []

  /// The disks whose attachment to it is refused.
  package var fencedDisks: Set<String> { fences.disks(duringBoot: boot?.id ?? "") }

  /// The fenced disks whose mounts its kubelet may have without listing them. A restarted kubelet leaves out
  /// the disks that are not attached, even while it fails to unmount them.
  package var unreportedDisks: Set<String> {
    fences.haveSameKubelet ? [] : fencedDisks.subtracting(volumesAttached)
  }

  /// The disks that have a fence, also from before a reboot.
  package var disksWithFences: Set<String> { fences.disks }

  /// Whether it takes no new Pods, as during a drain.
  package var isCordoned: Bool {
    taints.contains { $0["key"] == "node.kubernetes.io/unschedulable" }
  }

  /// Its operating system and architecture, such as `linux/amd64`.
  package var platform: String {
    ["os", "arch"].map { labels["kubernetes.io/\($0)"]?.string ?? "" }.joined(separator: "/")
  }

  /// The key prefixes of the taints for conditions, for a cordon, for a node that starts, and for one
  /// that an autoscaler removes.
  private static let passingTaints = [
    "node.kubernetes.io/", "node.cloudprovider.kubernetes.io/", "ToBeDeletedByClusterAutoscaler",
    "startup-taint.cluster-autoscaler.kubernetes.io/", "karpenter.sh/",
  ]

  package init(name: String, isUnreachable: Bool) {
    isReady = !isUnreachable
    isSilent = isUnreachable
    self.name = name
    self.isUnreachable = isUnreachable
  }

  init(decoding node: JSONNode) throws(KubernetesError) {
    guard let name = try? node.field("metadata", "name")?.string else {
      throw KubernetesError(.malformed, "a Node has no name")
    }
    let taints = (try? node.field("spec", "taints").map(JSONValue.init))?.array ?? []
    self.name = name
    isUnreachable = taints.contains {
      $0["key"]?.string == Self.unreachableTaint && $0["effect"]?.string == "NoExecute"
    }
    isReady = !taints.contains {
      [Self.unreachableTaint, "node.kubernetes.io/not-ready"].contains($0["key"]?.string)
    }
    isSilent = taints.contains { $0["key"]?.string == Self.unreachableTaint }
    let inUse = (try? node.field("status", "volumesInUse"))?.elements ?? []
    volumesInUse = Set(inUse.compactMap(\.string).filter(CSIVolume.isName))
    let attached = (try? node.field("status", "volumesAttached"))?.elements ?? []
    volumesAttached = Set(
      attached.compactMap { (try? $0.field("name"))?.string }.filter(CSIVolume.isName))
    fences = DiskFences(
      annotation: try? node.field("metadata", "annotations", DiskFences.key)?.string,
      kubelet: try? node.field("metadata", "annotations", DiskFences.kubeletKey)?.string)
    self.taints = taints
    labels = (try? node.field("metadata", "labels").map(JSONValue.init)) ?? [:]
    zone = labels["topology.kubernetes.io/zone"]?.string
    for taint in taints where taint["effect"]?.string != "PreferNoSchedule" {
      guard let key = taint["key"]?.string, !Self.passingTaints.contains(where: key.hasPrefix)
      else { continue }
      lastingTaints.insert("\(key)=\(taint["value"]?.string ?? "")")
    }
    isOutOfService =
      !isReady && taints.contains { $0["key"]?.string == "node.kubernetes.io/out-of-service" }
    func info(_ name: String) -> String? {
      let text = try? node.field("status", "nodeInfo", name)?.string
      return text.flatMap { $0.isEmpty ? nil : $0.truncated(toBytes: 64) }
    }
    boot = info("bootID").map { Boot(id: $0, machine: info("systemUUID")) }
    hasBeenReady = isReady || (try? Self.hasFailedAfterStart(node)) == true
  }

  /// Whether the condition `Ready` of a Node that is not ready has changed well after its registration.
  private static func hasFailedAfterStart(_ node: JSONNode) throws -> Bool {
    let conditions = try node.field("status", "conditions")?.elements ?? []
    guard let ready = try conditions.first(where: { try $0.field("type")?.string == "Ready" }),
      try ready.field("reason")?.string != "NodeStatusNeverUpdated",
      let changed = try ready.field("lastTransitionTime")?.string,
      let created = try node.field("metadata", "creationTimestamp")?.string
    else { return false }
    let age = try Date(changed, strategy: .iso8601).timeIntervalSince(
      Date(created, strategy: .iso8601))
    return age > registrationTime
  }
}

extension KubernetesClient {
  /// Returns the Node of this name by a consistent read, or nil if there is none.
  ///
  /// - Throws: `KubernetesError` if the request is refused or takes more than 5 seconds.
  package func node(named name: String) async throws(KubernetesError) -> KubernetesNode? {
    try await object(at: "/api/v1/nodes/\(PercentEncoding.encode(name))")
      .map(KubernetesNode.init(decoding:))
  }
}

extension Informer<KubernetesNode> {
  /// Creates an informer of all Nodes that calls `onFailure` after each failed list or watch request.
  package static func nodes(
    _ client: KubernetesClient, time: any TimeSource, logger: Logger,
    onFailure: @escaping @Sendable () -> Void = {}
  ) -> Informer {
    Informer(client, .all("nodes"), time: time, logger: logger, onFailure: onFailure) {
      try KubernetesNode(decoding: $0)
    }
  }
}
