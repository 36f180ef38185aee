import Coordination
package import Kubernetes
package import PodContract

/// The authenticated client of the store API: a Pod that the hook has admitted.
package struct AdmittedPod: Sendable, Hashable {
  let reference: ObjectReference
  /// The only key that the Pod may use.
  let key: NamespacedKey
  /// The longest TTL that it may request for a lock.
  let maximumTTL: Duration
  /// The token that it presented, if the webhook issued that.
  var issuedToken: ServiceAccountToken?
  /// Whether it was deleted by force. Its key is then unknown.
  var isGone = false
  /// What it presented instead of a token. It can then only ask for a promise.
  var ticket: WitnessTicket?

  /// - Parameters:
  ///   - reference: The Pod.
  ///   - key: The key that it was admitted with.
  ///   - expiration: The expiration that it was admitted with, in seconds, if that is known.
  package init(_ reference: ObjectReference, key: NamespacedKey, expiration: Int? = nil) {
    self.reference = reference
    self.key = key
    let seconds = min(max(expiration ?? .max, 1), LeaseStoreConfiguration.maximumExpiration)
    // A sidecar adds what the store deducts for clock drift.
    maximumTTL = .milliseconds(seconds * 100_000 / 99)
  }
}
