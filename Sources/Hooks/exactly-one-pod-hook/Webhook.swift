import ArgumentParser
import Coordination
import HookStatus
import HookWebhook
import NIOPosix
import OTLP
import PodContract
import ServiceKit
import StoreAccess

/// The `webhook` command, a mutating admission webhook. It acquires a lock in the store for
/// each annotated Pod (a *claim*), and injects a sidecar that takes it over.
struct Webhook: AsyncParsableCommand {
  static let configuration = CommandConfiguration(
    abstract: "Admits one annotated Pod per key and injects the sidecar.",
    discussion: "Options can also be set in the environment: --lock-mode is LOCK_MODE.")

  @OptionGroup var webhook: WebhookOptions
  @OptionGroup var lock: LockOptions

  func run() async throws {
    let identity = HookIdentity.exactlyOne(variant: webhook.variant)
    let cluster = try webhook.kubernetes.access(for: identity)
    let telemetry = TracedTelemetry(
      bootstrap: webhook.logging.level, component: identity.hookName, label: "webhook",
      metrics: .webhook, traces: try OTLPConfiguration(serviceName: identity.hookName))
    let stores = StoreFactory(
      clientName: "exactly-one-pod-webhook", cluster: cluster,
      eventLoopGroup: MultiThreadedEventLoopGroup.singleton, logger: telemetry.logger)
    let locks = try stores.makeLockStore(lock.store)
    lock.store.warn(telemetry.logger)
    let claims = LockClaimProvider(
      store: locks, claimTTL: webhook.claimTTL, releaseDelay: lock.releaseDelay,
      usesLeases: lock.store.usesLeases)
    try await WebhookProcess.run(
      webhook, identity: identity, cluster: cluster, storeAccess: lock.store.sidecarAccess,
      claims: claims, claimTTL: webhook.claimTTL, store: .locks(locks), telemetry: telemetry)
  }
}
