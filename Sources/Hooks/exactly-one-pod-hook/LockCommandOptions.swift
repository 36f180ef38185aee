import ArgumentParser
import Coordination
import HookCommands
import StoreAccess

/// The options with which `status` and `release` reach the store.
struct LockCommandOptions: ParsableArguments {
  @OptionGroup(title: "Store") var store: StoreOptions
  @OptionGroup(title: "Cluster") var kubernetes: KubernetesOptions

  func makeInspection() throws -> KeyInspection {
    let stores = try StoreFactory.forCommand(of: ExactlyOnePodHook.identity, kubernetes)
    return KeyInspection(store: Locks(try stores.makeLockStore(store)))
  }
}
