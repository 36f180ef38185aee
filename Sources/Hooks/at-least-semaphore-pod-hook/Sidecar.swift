import ArgumentParser
import Coordination
import Core
import NIOPosix
import PodHook
import ServiceKit

/// The `sidecar` command, which the webhook injects into each annotated Pod to hold its semaphore
/// permit. The store keeps the free permits in a queue.
struct Sidecar: AsyncParsableCommand {
  static let configuration = CommandConfiguration(
    abstract: "Holds the permit of the Pod that it runs in.",
    subcommands: [Keep.self, SidecarCheckCommand.self], defaultSubcommand: Keep.self,
    // Lets `sidecar --help` reach the default subcommand.
    helpNames: [])

  struct Keep: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
      commandName: "keep", abstract: "Holds this Pod's permit and sends heartbeats.",
      usage: """
        at-least-semaphore-pod-hook sidecar <queue-name> <queue-value> [<options>]
        at-least-semaphore-pod-hook sidecar check --probe-address <probe-address> --path <path>
        """,
      discussion: """
        The webhook sets the arguments. `sidecar check` is the probe for Pods on the host \
        network: see `sidecar check --help`.
        """,
      helpNames: [.short, .long])

    @Argument(help: "The semaphore: <namespace>/<key>.")
    var queueName: String

    @Argument(help: "The token of the permit that the webhook acquired for this Pod.")
    var queueValue: String

    @OptionGroup var permit: PermitOptions
    @OptionGroup var sidecar: SidecarOptions
    @OptionGroup(title: "Queue") var queue: QueueOptions
    @OptionGroup(title: "Store") var store: StoreOptions
    @OptionGroup(title: "Store API") var remote: RemoteStoreOptions
    @OptionGroup var hook: HookOptions
    @OptionGroup var logging: LoggingOptions

    func run() async throws {
      var reader = OptionReader()
      let (configuration, address) = sidecar.resolve(
        &reader, key: ("QUEUE_NAME", queueName), token: ("QUEUE_VALUE", queueValue),
        defaultPort: AtLeastSemaphorePodHook.probePort, environment: ProcessEnvironment.current,
        now: SystemTime().unixSeconds)
      let stores = StorePair(locks: store.resolve(&reader, remote: remote), queue: queue, &reader)
      let settings = permit.resolve(&reader, queue: stores.queue)
      _ = hook.resolve(&reader)
      let level = logging.resolve(&reader)
      try reader.finish()

      let telemetry = Telemetry(
        bootstrap: level, component: "at-least-semaphore-pod-sidecar", label: "sidecar",
        metrics: .hooks)
      // One thread is enough for occasional heartbeats and one probe per second.
      let group = MultiThreadedEventLoopGroup(numberOfThreads: 1)
      let (locks, permits) = stores.make(
        clientName: "at-least-semaphore-pod-sidecar", eventLoopGroup: group,
        logger: telemetry.logger)
      // The lock store is needed only to acquire a new permit, so it connects on demand.
      let onDemand = OnDemandLockStore(locks)
      let semaphore = Semaphore(
        store: permits, locks: onDemand, name: AtLeastSemaphorePodHook.name, time: SystemTime())
      let process = try SidecarProcess(
        configuration: configuration, probeAddress: address, stores: [permits, onDemand],
        registry: telemetry.registry, eventLoopGroup: group, logger: telemetry.logger
      ) { effects in
        PermitSidecar(
          configuration: configuration, settings: settings, semaphore: semaphore,
          effects: effects, logger: telemetry.logger)
      }
      try await process.run()
    }
  }
}
