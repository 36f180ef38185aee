import ArgumentParser
import Coordination
import HookCommands
import PodContract
import StoreAccess

/// The options with which `status` and `release` reach the stores.
struct SemaphoreCommandOptions: ParsableArguments {
  @OptionGroup(title: "Store") var queue: QueueOptions
  @OptionGroup(title: "Cluster") var kubernetes: KubernetesOptions

  func makeInspection() throws -> KeyInspection {
    let stores = try StoreFactory.forCommand(of: AtLeastSemaphorePodHook.identity, kubernetes)
    return KeyInspection(store: Semaphores(try stores.makePermitStore(queue)))
  }
}
