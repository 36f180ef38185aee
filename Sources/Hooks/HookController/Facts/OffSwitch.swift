import HookFacts
import JSON
import PodContract

/// The admission policy with which `scripts/deploy/guard off` keeps all guarded Pods from a key.
struct OffSwitch: Sendable {
  static let selector = "hippocampus.kaidotio.github.io/guard=off"

  let uid: String
  let key: NamespacedKey

  /// Returns nil unless it names a key of this hook.
  init?(_ policy: JSONNode, of identity: HookIdentity) throws(JSONError) {
    let annotations = try policy.field("metadata", "annotations")
    guard let name = try annotations?.field(identity.keyAnnotation)?.string,
      let namespace = try annotations?.field("hippocampus.kaidotio.github.io/namespace")?.string
    else { return nil }
    uid = try policy.field("metadata", "uid")?.string ?? ""
    key = NamespacedKey(untrusted: name, in: namespace)
  }
}
