package import Kubernetes
package import PodContract

/// The Lease of one lock or semaphore, as a holder knows it. With it, the holder renews a lock, or
/// releases a lock or permit, directly at the API server while the webhook is out of reach.
///
/// The webhook stores the ID of the holder's token in the Lease, and replaces it in the write that
/// changes the holder. An admission policy accepts from that token only a later `renewTime`, and
/// the annotation that marks its own release.
package struct HolderLease: Sendable, Hashable, Codable {
  let namespace: String
  let name: String

  /// Whether the admission policy has refused a request because the Lease has a later `renewTime`.
  package static func isTooEarly(_ error: KubernetesError) -> Bool {
    error.kind == .forbidden && error.message.contains("may only move renewTime forward")
  }

  /// Renews the lock for the TTL of its last extension.
  ///
  /// - Parameters:
  ///   - token: The token of the lock that the caller holds.
  ///   - unixMilliseconds: Must be later than the previous renewal.
  ///   - credential: The service account token that the webhook issued.
  ///   - client: Needs no credentials.
  /// - Returns: The fencing token and the TTL.
  /// - Throws: If the lock was not renewed, or the outcome is unknown.
  package func renew(
    _ token: Token, at unixMilliseconds: Int, credential: String, client: KubernetesClient
  ) async throws(KubernetesError) -> (fencingToken: UInt64, ttl: Duration) {
    let lease = try await LeaseClient(client, namespace: namespace)
      .renew(name, at: unixMilliseconds, token: credential)
    let state = try LeaseLayout<LockState>(keyPrefix: "")
      .state(of: lease, observer: TimestampObserver { _ in .zero })
    guard let owner = state.owner, owner.token == token else {
      throw KubernetesError(.conflict, "the Lease \(name) has another holder")
    }
    return (state.fencingToken, owner.renewal.ttl)
  }

  /// Releases a lock or permit. The mark names the token, so a late request cannot free a later one.
  ///
  /// The parameters are those of ``renew(_:at:credential:client:)``.
  ///
  /// - Throws: If the caller holds nothing in this Lease, or the outcome is unknown.
  package func release(
    _ token: Token, at unixMilliseconds: Int, credential: String, client: KubernetesClient
  ) async throws(KubernetesError) {
    let id = ServiceAccountToken(credential)?.id ?? ""
    _ = try await LeaseClient(client, namespace: namespace).renew(
      name, at: unixMilliseconds, token: credential,
      annotation: (LeaseLayout<LockState>.releasePrefix + id, token.publicID))
  }
}
