import ArgumentParser
import Coordination
import HookStatus
import StoreAccess

/// The options with which `status` and `release` reach the store.
struct LockCommandOptions: ParsableArguments {
  @OptionGroup(title: "Store") var store: StoreOptions
  @OptionGroup(title: "Cluster") var kubernetes: KubernetesOptions

  /// Runs the store for the duration of `body`.
  func withInspection<Value: Sendable>(
    _ body: @escaping @Sendable (KeyInspection) async throws -> Value
  ) async throws -> Value {
    let stores = try StoreFactory.forCommand(of: ExactlyOnePodHook.identity, kubernetes)
    let locks = try stores.makeLockStore(store)
    return try await withRunningStores([locks]) {
      try await body(KeyInspection(store: Locks(locks)))
    }
  }
}
