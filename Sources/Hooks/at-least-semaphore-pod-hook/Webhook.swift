import ArgumentParser
import Coordination
import HookStatus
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
    let gauges = SemaphoreGauges(store: permits, logger: process.logger)
    let semaphore = Semaphore(
      store: permits, locks: queue.usesRedis ? locks : nil, name: identity.hookName)
    let limits = process.makeLimits(for: semaphore)
    let claims = PermitClaimProvider(
      semaphore: semaphore, stores: [locks, permits], claimTTL: webhook.claimTTL,
      heartbeatInterval: permit.heartbeatInterval, gauges: gauges,
      usesLeases: queue.locks.usesLeases, limits: limits)
    try await process.run(
      claims: claims, store: .semaphores(permits, locks: locks, history: gauges.history),
      storeAccess: queue.sidecarAccess, limits: limits, services: [gauges])
  }
}
