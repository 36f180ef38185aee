import Core
import JSON
import Kubernetes
import PodContract
import PodInjection

/// A Pod that opts in to the hook with its annotation.
struct GuardedPod {
  /// Longer than any valid `Kind/name`. The API server validates names only after admission.
  private static let maximumNameBytes = 320

  let object: JSONNode
  let manifest: PodManifest
  let annotations: JSONNode
  let name: String
  let isGeneratedName: Bool
  let owner: String?
  /// The fencing token that an earlier admission recorded.
  let fencingToken: UInt64?

  init(
    _ object: JSONNode, isTemplate: Bool, annotations: JSONNode, of identity: HookIdentity
  ) throws(JSONError) {
    self.object = object
    manifest = try PodManifest(object, isTemplate: isTemplate)
    self.annotations = annotations
    let (name, isGenerated) = try manifest.name()
    self.name = name.truncated(toBytes: Self.maximumNameBytes)
    isGeneratedName = isGenerated
    owner = try manifest.owner().map { $0.truncated(toBytes: Self.maximumNameBytes) }
    fencingToken = try annotations.field(identity.fencingTokenAnnotation)?.string.flatMap {
      UInt64($0)
    }
  }

  var isOfJob: Bool { owner?.hasPrefix("Job/") == true }
  var displayName: String { isGeneratedName ? name + "…" : name }

  /// Whether it belongs to a Deployment, and one of `others` to another revision of that.
  func hasOtherRevision(among others: [ManagedPod], in namespace: String) -> Bool {
    guard let owner, (try? object.field("metadata", "labels", "pod-template-hash")) != nil else {
      return false
    }
    let replicaSet = WorkloadReference(owner, in: namespace)
    return Set(others.filter { !$0.hasEnded }.compactMap(\.controller))
      .contains { $0 != replicaSet && $0.workload == replicaSet.workload }
  }
}
