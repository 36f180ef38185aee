package import PodContract

/// The watch of a store's Leases, which spares a controller from polling.
package protocol LeaseWatch: Sendable {
  /// The tenants' keys that have a Lease.
  var watchedKeys: [NamespacedKey] { get }

  /// Whether the watch has shown within the last seconds that it works.
  var isCurrent: Bool { get }

  /// Calls `receive` with the key of each Lease that changes. It replaces an earlier subscriber, and
  /// must not block. An expiry changes no Lease.
  func subscribe(_ receive: @escaping @Sendable (NamespacedKey) -> Void)
}

extension LeaseStorage: LeaseWatch {
  package var watchedKeys: [NamespacedKey] { cache.all.keys.filter(\.isTenantKey) }

  package func subscribe(_ receive: @escaping @Sendable (NamespacedKey) -> Void) {
    cache.subscribe(receive)
  }
}
