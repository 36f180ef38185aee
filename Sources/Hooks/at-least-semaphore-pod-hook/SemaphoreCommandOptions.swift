import ArgumentParser
import Coordination
import HookStatus
import PodContract
import StoreAccess

/// The options with which `status` and `release` reach the stores.
struct SemaphoreCommandOptions: ParsableArguments {
  @OptionGroup(title: "Store") var queue: QueueOptions
  @OptionGroup(title: "Cluster") var kubernetes: KubernetesOptions

  /// Runs the stores for the duration of `body`.
  func withInspection<Value: Sendable>(
    _ body: @escaping @Sendable (KeyInspection) async throws -> Value
  ) async throws -> Value {
    let stores = try StoreFactory.forCommand(of: AtLeastSemaphorePodHook.identity, kubernetes)
    let permits = try stores.makePermitStore(queue)
    return try await withRunningStores([permits]) {
      try await body(KeyInspection(store: Semaphores(permits)))
    }
  }
}
