package import Kubernetes
package import PodContract

/// The authenticated client of the store API: a Pod that the hook has admitted.
package struct AdmittedPod: Sendable, Hashable {
  let reference: PodReference
  /// The only key that the Pod may use.
  let key: NamespacedKey
  /// The token that it presented, if the webhook issued that.
  var issuedToken: ServiceAccountToken?

  package init(_ reference: PodReference, key: NamespacedKey) {
    self.reference = reference
    self.key = key
  }
}
