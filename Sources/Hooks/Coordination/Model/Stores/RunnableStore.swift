package import ServiceLifecycle

/// A store whose connections and background work run in a task of their own.
package protocol RunnableStore: Service {
  /// Runs until cancellation or graceful shutdown. The store's other calls need it to be running.
  ///
  /// - Throws: At most `CancellationError`. The other calls report the store's failures.
  func run() async throws
}
