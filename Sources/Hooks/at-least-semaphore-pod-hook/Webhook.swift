import ArgumentParser
import Coordination
import Core
import Logging
import NIOPosix
import OTLP
import PodHook
import ServiceKit

/// The `webhook` command, a mutating admission webhook. It acquires a semaphore permit in the
/// store for each annotated Pod (a *claim*), and injects a sidecar that takes it over.
struct Webhook: AsyncParsableCommand {
  static let configuration = CommandConfiguration(
    abstract: "Admits annotated Pods while permits are free and injects the sidecar.",
    discussion: "Options can also be set in the environment: --lock-mode is LOCK_MODE.")

  @OptionGroup var webhook: WebhookOptions
  @OptionGroup(title: "Sidecar") var injection: InjectionOptions
  @OptionGroup(title: "Sidecar") var heartbeats: HeartbeatOptions
  @OptionGroup(title: "Images") var registry: RegistryOptions
  @OptionGroup(title: "Cluster") var cluster: ClusterOptions
  @OptionGroup(title: "Queue") var queue: QueueOptions
  @OptionGroup(title: "Store") var store: StoreOptions
  @OptionGroup(title: "Store API") var storeAPI: StoreAPIOptions
  @OptionGroup var hook: HookOptions
  @OptionGroup var logging: LoggingOptions

  func run() async throws {
    var reader = OptionReader()
    let identity = HookIdentity.atLeastSemaphore(variant: hook.resolve(&reader))
    let configuration = webhook.resolve(&reader)
    let clusterConfiguration = cluster.resolve(
      &reader, environment: ProcessEnvironment.current, identity: identity)
    let stores = StorePair(
      locks: store.resolve(&reader, cluster: clusterConfiguration), queue: queue, &reader)
    let api = storeAPI.resolve(&reader, store: stores.locks, cluster: clusterConfiguration)
    let heartbeatInterval = heartbeats.resolve(&reader, queue: stores.queue)
    let template = injection.resolve(
      &reader, image: AtLeastSemaphorePodHook.image,
      probePort: AtLeastSemaphorePodHook.probePort, access: stores.sidecarAccess)
    let registries = registry.resolve(&reader, cluster: clusterConfiguration)
    let level = logging.resolve(&reader)
    let traces = OTLPConfiguration(reader: &reader, serviceName: AtLeastSemaphorePodHook.name)
    try reader.finish()

    let telemetry = TracedTelemetry(
      bootstrap: level, component: "at-least-semaphore-pod-hook", label: "webhook", metrics: .hooks,
      traces: traces)
    stores.warn(telemetry.logger)
    template.warn(telemetry.logger)
    let (locks, permits) = stores.make(
      clientName: "at-least-semaphore-pod-webhook",
      eventLoopGroup: MultiThreadedEventLoopGroup.singleton, logger: telemetry.logger)
    let gauges = SemaphoreGauges(store: permits, logger: telemetry.logger)
    let claims = PermitClaimProvider(
      semaphore: Semaphore(
        store: permits, locks: locks, name: AtLeastSemaphorePodHook.name, time: SystemTime()),
      stores: [locks, permits], claimTTL: configuration.claimTTL,
      heartbeatInterval: heartbeatInterval,
      gauges: gauges, usesLeases: stores.locks.usesLeases)
    let process = try await WebhookProcess(
      configuration: configuration, cluster: clusterConfiguration, registries: registries,
      identity: identity, template: template, claims: claims,
      claimTTL: min(configuration.claimTTL, permits.staleAfter),
      store: .semaphores(permits, locks: locks, history: gauges.history), storeAPI: api,
      services: [gauges], telemetry: telemetry)
    try await process.run()
  }
}
