package import PodContract

/// A store of locks or semaphores that keeps each key as one ``KeyState``.
package protocol StateStore: KeyBackend {
  associatedtype Storage: StateStorage

  var storage: Storage { get }
}

extension StateStore {
  package var traits: StoreTraits { storage.traits }
  package var watch: (any LeaseWatch)? { storage.watch }
  package var directAccess: (any DirectLeaseAccess)? { storage.directAccess }

  package func watchWaitQueue(
    _ key: NamespacedKey, _ waiter: Waiter, onWakeup: @escaping @Sendable () -> Void
  ) async {
    await storage.watch(key, waiter, onWakeup: onWakeup)
  }

  package func release(
    _ key: NamespacedKey, token: Token, podUID: String?, deadline: Duration
  ) async throws(StoreError) -> Bool {
    try await storage.update(key, deadline: deadline, Self.release(token, podUID: podUID))
  }

  package func releaseInBackground(_ key: NamespacedKey, token: Token, podUID: String?) {
    storage.updateInBackground(key, Self.release(token, podUID: podUID))
  }

  package func check(deadline: Duration) async throws(StoreError) {
    try await storage.check(deadline: deadline)
  }

  package func findings(deadline: Duration) async -> [StoreFinding] {
    await storage.findings(deadline: deadline)
  }

  package func members(deadline: Duration) async -> [StoreMember] {
    await storage.members(deadline: deadline)
  }

  package func run() async throws { try await storage.run() }

  static func release(_ token: Token, podUID: String?) -> StateChange<Storage.State, Bool> {
    { $0.release(token, podUID: podUID, now: $1.now) }
  }
}
