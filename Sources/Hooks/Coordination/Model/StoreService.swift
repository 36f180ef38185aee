import ServiceLifecycle

/// Runs a store's connections as a `Service`.
package struct StoreService: Service {
  private let store: any RunnableStore

  package init(store: any RunnableStore) { self.store = store }

  package func run() async throws { try await store.run() }
}
