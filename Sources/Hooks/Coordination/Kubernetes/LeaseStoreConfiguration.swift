package import Core
package import Kubernetes
package import Logging

/// The settings of the stores that keep locks and semaphores in Kubernetes Leases.
package struct LeaseStoreConfiguration: Sendable {
  /// The greatest `length` of a semaphore. All its permits share one annotation, which is rewritten
  /// for each renewal and which the API server limits to 256 KiB.
  package static let maximumPermits = 200
  /// The number of waiters per key whose order is stored. Further ones join when there is room.
  static let maximumWaiters = 100
  /// The greatest expiration of a lock, in seconds. A force-deleted Pod may run until its lock
  /// expires, so only this limit ensures that its Lease can be deleted.
  package static let maximumExpiration = 3600
  /// What the smallest Lease counts towards ``bytesPerNamespace``.
  static let minimumLeaseBytes = 2 << 10

  /// The namespace of the Leases.
  package var namespace: String
  /// Separates installations that share the namespace.
  package var keyPrefix = ""
  /// The size of a tenant namespace's Leases from which it gets no further Leases, permits or
  /// places in wait queues.
  var bytesPerNamespace = 8 << 20
  /// How long a waiter stays queued without polling. Its entry is rewritten after a third of this.
  var waiterLifetime = Duration.seconds(360)
  /// The same while the lock or a permit is free. Dead waiters delay a handover by this long.
  var livenessCheckTimeout = Duration.seconds(10)
  /// How long a Lease must be unchanged and unused before it is deleted.
  package var idleTimeout = Duration.seconds(600)
  /// Whether the process is too short-lived to observe renewals. It then neither watches nor cleans
  /// up, and reads estimate ages from the time of day. Changes never rely on those estimates.
  package var isOneShot = false

  package init(namespace: String) { self.namespace = namespace }
}

/// A lock store with one Kubernetes Lease per key. See ``LeaseStorage``.
package typealias LeaseLockStore = StateLockStore<LeaseStorage<LockState>>
/// A semaphore store with one Kubernetes Lease per key. See ``LeaseStorage``.
package typealias LeaseSemaphoreStore = StateSemaphoreStore<LeaseStorage<SemaphoreState>>

extension LeaseLockStore {
  /// Creates a store.
  ///
  /// - Parameters:
  ///   - client: Must be allowed to get, list, watch, create, update and delete Leases.
  ///   - configuration: The namespace of the Leases, and how they are maintained.
  ///   - time: The clock that deadlines refer to, and on which expiry is measured.
  ///   - logger: Receives failures of the watch and of the clean-up.
  package init(
    client: KubernetesClient, configuration: LeaseStoreConfiguration,
    time: any TimeSource = SystemTime(), logger: Logger
  ) {
    self.init(
      storage: LeaseStorage(client, configuration, time: time, logger: logger), time: time,
      allowsForClockDrift: true)
  }
}

extension LeaseSemaphoreStore {
  /// Creates a store.
  ///
  /// - Parameters:
  ///   - client: Must be allowed to get, list, watch, create, update and delete Leases.
  ///   - configuration: The namespace of the Leases, and how they are maintained.
  ///   - staleAfter: How long after its last renewal a holder counts as dead.
  ///   - time: The clock that deadlines refer to, and on which expiry is measured.
  ///   - logger: Receives failures of the watch and of the clean-up.
  package init(
    client: KubernetesClient, configuration: LeaseStoreConfiguration, staleAfter: Duration,
    time: any TimeSource = SystemTime(), logger: Logger
  ) {
    self.init(
      storage: LeaseStorage(client, configuration, time: time, logger: logger),
      staleAfter: staleAfter, time: time)
  }
}
