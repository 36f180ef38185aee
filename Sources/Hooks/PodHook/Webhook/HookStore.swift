package import Coordination
import ServiceKit
import ServiceLifecycle

/// What a hook's Pods hold. The name appears in messages, Kubernetes Events and metric names.
enum ResourceKind: String, Sendable {
  case lock
  case permit
}

/// The stores in which an admission webhook keeps its locks or semaphores.
package enum HookStore: Sendable {
  case locks(any LockStore)
  /// The permits, the locks that serialize access to them, and recent usage for the status page.
  case semaphores(any SemaphoreStore, locks: any LockStore, history: PermitHistory)

  var lockStore: any LockStore {
    switch self {
    case .locks(let store), .semaphores(_, let store, _): store
    }
  }
}

/// Runs a store's connections as a `Service`.
struct StoreService: Service {
  let store: any RunnableStore

  func run() async throws { try await store.run() }
}

/// Runs the stores for the duration of `body`. Used by one-shot commands such as `status`.
///
/// - Throws: The error of `body`. A store error is wrapped in `FatalError` for the command line.
package func withRunningStores<Value: Sendable>(
  _ stores: [any RunnableStore], _ body: @escaping @Sendable () async throws -> Value
) async throws -> Value {
  do {
    return try await withThrowingTaskGroup(of: Value?.self) { group in
      for store in stores {
        group.addTask {
          try await store.run()
          return nil
        }
      }
      group.addTask { try await body() }
      defer { group.cancelAll() }
      while let result = try await group.next() {
        if let value = result { return value }
      }
      throw CancellationError()
    }
  } catch let error as any ClaimError {
    throw FatalError(error.description, cause: error)
  }
}
