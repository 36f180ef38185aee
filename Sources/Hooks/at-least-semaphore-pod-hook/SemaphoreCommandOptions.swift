import ArgumentParser
import HookStatus
import PodContract
import StoreAccess

/// The options with which `status`, `release` and `resize` reach the stores.
struct SemaphoreCommandOptions: ParsableArguments {
  @OptionGroup(title: "Store") var queue: QueueOptions
  @OptionGroup(title: "Cluster") var kubernetes: KubernetesOptions

  /// Runs the stores for the duration of `body`.
  func withInspection<Value: Sendable>(
    _ body: @escaping @Sendable (SemaphoreInspection) async throws -> Value
  ) async throws -> Value {
    let identity = AtLeastSemaphorePodHook.identity
    let stores = try StoreFactory.forCommand(of: identity, kubernetes)
    let permits = try stores.makePermitStore(queue)
    let semaphore = try stores.makeSemaphore(over: permits, queue, name: identity.hookName)
    let inspection = SemaphoreInspection(store: permits, semaphore: semaphore)
    return try await withRunningStores([semaphore]) { try await body(inspection) }
  }
}
