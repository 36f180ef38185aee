package import Kubernetes
package import PodContract

/// The webhook's part in the requests that holders send to the API server. See ``HolderLease``.
package protocol DirectLeaseAccess: Sendable {
  /// The Lease that keeps this lock or semaphore.
  func lease(of key: NamespacedKey) -> HolderLease

  /// Tries a renewal, as a dry run, of a Lease that `token` must not be able to change.
  ///
  /// - Throws: If the API server gave no verdict.
  func checkPolicy(with token: ServiceAccountToken) async throws(KubernetesError) -> PolicyVerdict
}

/// Whether the admission policy limits what a sidecar's token can do to Leases.
package enum PolicyVerdict: Sendable, Equatable {
  case enforced
  /// The token can change any Lease.
  case missing
  /// Something else refused the token, for this reason.
  case unusable(String)
}

extension LeaseStorage: DirectLeaseAccess {
  /// What the admission policy says when it refuses a token.
  private static var policyMessage: String { "only a holder may change this Lease" }

  package func lease(of key: NamespacedKey) -> HolderLease {
    HolderLease(namespace: configuration.namespace, name: layout.name(of: key))
  }

  package func checkPolicy(
    with token: ServiceAccountToken
  ) async throws(KubernetesError) -> PolicyVerdict {
    let name = layout.name(of: try await probeKey())
    do throws(KubernetesError) {
      _ = try await client.renew(name, at: 0, token: token.text, isDryRun: true)
      return .missing
    } catch {
      // That includes a Lease that was just deleted as unused.
      guard error.kind == .forbidden else { throw KubernetesError(.unreachable, error.message) }
      return error.message.contains(Self.policyMessage) ? .enforced : .unusable(error.message)
    }
  }
}
