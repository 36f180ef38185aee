import ArgumentParser
import HookAdmission
import HookWebhook
import PodContract
import StoreAccess

/// The `webhook` command, a mutating admission webhook. It acquires a lock in the store for
/// each annotated Pod (a *claim*), and injects a sidecar that takes it over.
struct Webhook: AsyncParsableCommand {
  static let configuration = CommandConfiguration(
    abstract: "Admits one annotated Pod per key and injects the sidecar.",
    discussion: "Options can also be set in the environment: --lock-mode is LOCK_MODE.")

  @OptionGroup var webhook: WebhookOptions
  @OptionGroup(title: "Store") var store: StoreOptions
  @OptionGroup(title: "Witness") var witness: WitnessOptions
  @OptionGroup(title: "Disks") var disks: DiskOptions

  func run() async throws {
    let process = try WebhookProcess(webhook, identity: .exactlyOne(variant: webhook.variant))
    let locks = try process.stores.makeLockStore(store)
    store.warn(process.logger)
    try await process.run(
      Hook(locks: locks, maximumTolerance: witness.maximumTolerance),
      storeAccess: store.sidecarAccess,
      witness: witness, disks: disks)
  }
}
