package import JSON
package import Kubernetes
package import PodContract

/// What authentication needs to know about a Pod with the sidecar. Its size is bounded, whatever the Pod's.
package struct AdmittedSidecar: Sendable, Hashable {
  let pod: AdmittedPod
  /// Whether the Pod still has the annotation that guards it.
  let isAnnotated: Bool

  /// Reads the key and the expiration from the sidecar's arguments, which cannot change. If another
  /// webhook has wrapped them, the key comes from the annotation.
  ///
  /// - Parameters:
  ///   - pod: A Pod with the sidecar.
  ///   - settings: The parsed arguments of its sidecar.
  ///   - identity: The hook.
  /// - Returns: Nil if the Pod names no key that admission would accept.
  /// - Throws: `JSONError` if an annotation appears twice.
  package init?(_ pod: KubernetesPod, settings: SidecarSettings?, of identity: HookIdentity)
    throws(JSONError)
  {
    let annotation = try pod.annotation(identity.keyAnnotation)
    // A tenant can forge these arguments, so `StoreEndpoint` checks that a foreign key is shared.
    let namespace = settings?.key.namespace ?? pod.reference.namespace
    guard let key = settings?.key.key ?? annotation, NamespacedKey.isValid(key: key),
      namespace.utf8.count <= 63
    else { return nil }
    let expiration: Int? =
      if case .lock(let terms)? = settings?.terms { terms.expirationSeconds } else { nil }
    self.pod = AdmittedPod(
      pod.reference, key: .init(namespace: namespace, key: key), expiration: expiration)
    isAnnotated = try pod.annotation(identity.guardAnnotation) == "true"
  }
}
