import JSON
import PodContract

extension HookIdentity {
  /// Returns the key in a Pod's or a template's annotations, or nil if they do not opt in. A key that
  /// admission would refuse is empty.
  func guardedKey(in annotations: JSONNode?) -> String? {
    guard (try? annotations?.field(guardAnnotation))?.string == "true" else { return nil }
    return NamespacedKey(untrusted: (try? annotations?.field(keyAnnotation))?.string, in: "").key
  }
}
