import ArgumentParser
import Coordination
import Core
import HookStatus
import HookWebhook
import Logging
import NIOPosix
import OTLP
import PodContract
import ServiceKit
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
    let cluster = try webhook.kubernetes.access(for: identity)
    let telemetry = TracedTelemetry(
      bootstrap: webhook.logging.level, component: identity.hookName, label: "webhook",
      metrics: .webhook, traces: try OTLPConfiguration(serviceName: identity.hookName))
    let stores = StoreFactory(
      clientName: "at-least-semaphore-pod-webhook", cluster: cluster,
      eventLoopGroup: MultiThreadedEventLoopGroup.singleton, logger: telemetry.logger)
    let queue = permit.queue
    // The reaper's leader election needs a lock store even if the queue does not.
    let locks = try stores.makeLockStore(queue.locks)
    let permits = try stores.makePermitStore(queue)
    queue.warn(telemetry.logger)
    let gauges = SemaphoreGauges(store: permits, logger: telemetry.logger)
    let claims = PermitClaimProvider(
      semaphore: Semaphore(
        store: permits, locks: queue.needsLock ? locks : nil, name: identity.hookName),
      stores: [locks, permits], claimTTL: webhook.claimTTL,
      heartbeatInterval: permit.heartbeatInterval,
      gauges: gauges, usesLeases: queue.locks.usesLeases)
    try await WebhookProcess.run(
      webhook, identity: identity, cluster: cluster, storeAccess: queue.sidecarAccess,
      claims: claims, claimTTL: min(webhook.claimTTL, queue.staleAfter),
      store: .semaphores(permits, locks: locks, history: gauges.history), services: [gauges],
      telemetry: telemetry)
  }
}
