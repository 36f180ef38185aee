package import Coordination
import ServiceKit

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
  } catch let error as StoreError {
    throw FatalError("\(error)")
  }
}
