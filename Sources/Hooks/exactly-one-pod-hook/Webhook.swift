import ArgumentParser
import Coordination
import NIOPosix
import OTLP
import PodHook
import ServiceKit

struct Webhook: AsyncParsableCommand {
  static let configuration = CommandConfiguration(
    abstract: "Admits annotated Pods one by one, and puts the sidecar into them.")

  @OptionGroup var webhook: WebhookOptions
  @OptionGroup(title: "Sidecar") var injection: InjectionOptions
  @OptionGroup(title: "Sidecar") var release: ReleaseOptions
  @OptionGroup(title: "Cluster") var cluster: ClusterOptions
  @OptionGroup(title: "Cluster") var usurpation: UsurpationOptions
  @OptionGroup(title: "Store") var store: StoreOptions
  @OptionGroup var hook: HookOptions
  @OptionGroup var logging: LoggingOptions

  func run() async throws {
    var reader = OptionReader()
    let configuration = webhook.resolve(&reader)
    let storeConfiguration = store.resolve(&reader)
    let template = injection.resolve(
      &reader, image: ExactlyOnePodHook.image, probePort: ExactlyOnePodHook.probePort,
      access: storeConfiguration.sidecarAccess)
    let releaseDelay = release.resolve(&reader)
    var clusterConfiguration = cluster.resolve(&reader, environment: ProcessEnvironment.current)
    usurpation.resolve(&reader, &clusterConfiguration)
    let identity = HookIdentity.exactlyOne(variant: hook.resolve(&reader))
    let level = logging.resolve(&reader)
    let traces = OTLPConfiguration(reader: &reader, serviceName: "exactly-one-pod-hook")
    try reader.finish()

    let telemetry = Telemetry(
      bootstrap: level, label: "webhook", component: "exactly-one-pod-hook", traces: traces)
    storeConfiguration.warn(telemetry.logger)
    template.warn(telemetry.logger)
    let time = SystemTime()
    let lockStore = storeConfiguration.makeStore(
      clientName: "exactly-one-pod-webhook", eventLoopGroup: MultiThreadedEventLoopGroup.singleton,
      time: time, logger: telemetry.logger)
    let claims = LockClaims(
      store: lockStore, claimTime: template.isGated ? configuration.claimTime : nil,
      releaseDelay: releaseDelay, wallClock: { WallClock.now.seconds })
    let clusterParts = ClusterParts(
      clusterConfiguration, identity: identity, template: template, claims: claims,
      claimTime: configuration.claimTime, locks: lockStore,
      instance: ProcessEnvironment.current["HOSTNAME"] ?? "", time: time, telemetry: telemetry)
    let admission = PodAdmission(
      identity: identity, template: template, claims: clusterParts.claims,
      fence: clusterParts.fence, wallClock: { WallClock.now.seconds })
    await clusterParts.prepare()
    let process = try WebhookProcess(
      configuration: configuration, admission: admission, viewed: .locks(lockStore),
      companions: clusterParts.services, time: time, telemetry: telemetry)
    try await process.run()
  }
}
