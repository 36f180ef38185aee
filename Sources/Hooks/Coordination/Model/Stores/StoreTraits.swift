/// What a store can keep, and what its users must allow for.
package struct StoreTraits: Sendable {
  /// The greatest expiration of a lock, in seconds, if there is one.
  package var maximumExpiration: Int?
  /// The greatest length of a semaphore, if there is one.
  package var maximumPermits: Int?
  /// Whether an outage of the API server is one of the store.
  package var needsAPIServer = false
  /// Whether namespaces can share a key. In Redis, a namespace's credentials can be limited to its own.
  package var canShareKeys = false
  /// Whether the hooks of other clusters can use the same keys.
  package var canSpanClusters = true
  /// Whether a grant expires only once this process has watched it for its whole lifetime.
  var measuresExpiryLocally = false
  /// Whether other implementations can use the same permits. They expect a lock around each semaphore.
  var sharesPermits = true

  /// Redis and etcd.
  package static let external = StoreTraits()
  package static let memory = StoreTraits(sharesPermits: false)
  package static let leases = StoreTraits(
    maximumExpiration: LeaseStoreConfiguration.maximumExpiration,
    maximumPermits: LeaseStoreConfiguration.maximumPermits, needsAPIServer: true,
    canShareKeys: true, canSpanClusters: false, measuresExpiryLocally: true, sharesPermits: false)
}
