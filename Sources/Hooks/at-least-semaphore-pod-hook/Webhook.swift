import ArgumentParser
import HookAdmission
import HookWebhook
import PodContract
import StoreAccess

/// The `webhook` command, a mutating admission webhook. It acquires a semaphore permit in the
/// store for each annotated Pod (a *claim*), and injects a sidecar that takes it over.
struct Webhook: AsyncParsableCommand {
  static let configuration = CommandConfiguration(
    abstract: "Admits annotated Pods while permits are free and injects the sidecar.",
    discussion: "Options can also be set in the environment: --lock-mode is LOCK_MODE.")

  @OptionGroup var webhook: WebhookOptions
  @OptionGroup var permit: PermitOptions

  func run() async throws {
    let identity = HookIdentity.atLeastSemaphore(variant: webhook.variant)
    let process = try WebhookProcess(webhook, identity: identity)
    let queue = permit.queue
    // The controller's leader election needs a lock store even if the queue does not.
    let locks = try process.stores.makeLockStore(queue.locks, followsFailovers: true)
    let permits = try process.stores.makePermitStore(queue)
    queue.warn(process.logger)
    let hook = Hook(
      permits: permits, locks: locks, name: identity.hookName,
      heartbeatInterval: permit.heartbeatInterval, limits: process.limitsSource,
      logger: process.logger)
    try await process.run(hook, storeAccess: queue.sidecarAccess)
  }
}
