import ArgumentParser
import Coordination
import NIOPosix
import OTLP
import PodHook
import ServiceKit

/// The `webhook` command, a mutating admission webhook. It acquires a lock in the store for
/// each annotated Pod (a *claim*), and injects a sidecar that takes it over.
struct Webhook: AsyncParsableCommand {
  static let configuration = CommandConfiguration(
    abstract: "Admits one annotated Pod per key and injects the sidecar.",
    discussion: "Options can also be set in the environment: --lock-mode is LOCK_MODE.")

  @OptionGroup var webhook: WebhookOptions
  @OptionGroup(title: "Sidecar") var injection: InjectionOptions
  @OptionGroup(title: "Sidecar") var release: ReleaseOptions
  @OptionGroup(title: "Images") var registry: RegistryOptions
  @OptionGroup(title: "Cluster") var cluster: ClusterOptions
  @OptionGroup(title: "Store") var store: StoreOptions
  @OptionGroup(title: "Store API") var storeAPI: StoreAPIOptions
  @OptionGroup var hook: HookOptions
  @OptionGroup var logging: LoggingOptions

  func run() async throws {
    var reader = OptionReader()
    let identity = HookIdentity.exactlyOne(variant: hook.resolve(&reader))
    let configuration = webhook.resolve(&reader)
    let clusterConfiguration = cluster.resolve(
      &reader, environment: ProcessEnvironment.current, identity: identity)
    let storeConfiguration = store.resolve(&reader, cluster: clusterConfiguration)
    let api = storeAPI.resolve(&reader, store: storeConfiguration, cluster: clusterConfiguration)
    let template = injection.resolve(
      &reader, image: ExactlyOnePodHook.image, probePort: ExactlyOnePodHook.probePort,
      access: storeConfiguration.sidecarAccess)
    let releaseDelay = release.resolve(&reader)
    let registries = registry.resolve(&reader, cluster: clusterConfiguration)
    let level = logging.resolve(&reader)
    let traces = OTLPConfiguration(reader: &reader, serviceName: "exactly-one-pod-hook")
    try reader.finish()

    let telemetry = TracedTelemetry(
      bootstrap: level, component: "exactly-one-pod-hook", label: "webhook", metrics: .hooks,
      traces: traces)
    storeConfiguration.warn(telemetry.logger)
    template.warn(telemetry.logger)
    let lockStore = storeConfiguration.makeStore(
      clientName: "exactly-one-pod-webhook", eventLoopGroup: MultiThreadedEventLoopGroup.singleton,
      logger: telemetry.logger)
    let claims = LockClaimProvider(
      store: lockStore, claimTTL: configuration.claimTTL,
      releaseDelay: releaseDelay, usesLeases: storeConfiguration.usesLeases)
    let process = try await WebhookProcess(
      configuration: configuration, cluster: clusterConfiguration, registries: registries,
      identity: identity, template: template, claims: claims, claimTTL: configuration.claimTTL,
      store: .locks(lockStore), storeAPI: api, telemetry: telemetry)
    try await process.run()
  }
}
