import ArgumentParser
import Coordination
import Core
import NIOPosix
import PodHook
import ServiceKit

/// The `sidecar` command, which the webhook injects into each annotated Pod to hold its lock in the
/// store.
struct Sidecar: AsyncParsableCommand {
  static let configuration = CommandConfiguration(
    abstract: "Holds the lock of the Pod that it runs in.",
    subcommands: [Keep.self, SidecarCheckCommand.self],
    defaultSubcommand: Keep.self,
    // Lets `sidecar --help` reach the default subcommand.
    helpNames: [])

  struct Keep: AsyncParsableCommand {
    static let configuration = CommandConfiguration(
      commandName: "keep", abstract: "Holds and renews this Pod's lock.",
      usage: """
        exactly-one-pod-hook sidecar <unlock-key> <unlock-value> [<options>]
        exactly-one-pod-hook sidecar check --probe-address <probe-address> --path <path>
        """,
      discussion: """
        The webhook sets the arguments. `sidecar check` is the probe for Pods on the host \
        network: see `sidecar check --help`.
        """,
      helpNames: [.short, .long])

    @Argument(help: "The lock: <namespace>/<key>.")
    var unlockKey: String

    @Argument(help: "The token of the lock that the webhook acquired for this Pod.")
    var unlockValue: String

    @OptionGroup var lease: LockOptions
    @OptionGroup var sidecar: SidecarOptions
    @OptionGroup(title: "Store") var store: StoreOptions
    @OptionGroup(title: "Store API") var remote: RemoteStoreOptions
    @OptionGroup var hook: HookOptions
    @OptionGroup var logging: LoggingOptions

    func run() async throws {
      var reader = OptionReader()
      let (configuration, address) = sidecar.resolve(
        &reader,
        key: ("UNLOCK_KEY", unlockKey), token: ("UNLOCK_VALUE", unlockValue),
        defaultPort: ExactlyOnePodHook.probePort, environment: ProcessEnvironment.current,
        now: SystemTime().unixSeconds)
      let storeConfiguration = store.resolve(&reader, remote: remote)
      let timing = lease.resolve(
        &reader, gracePeriod: configuration.gracePeriod, usesLeases: storeConfiguration.usesLeases)
      _ = hook.resolve(&reader)
      let level = logging.resolve(&reader)
      try reader.finish()

      let telemetry = Telemetry(
        bootstrap: level, component: "exactly-one-pod-sidecar", label: "sidecar", metrics: .hooks)
      // One thread is enough for one connection per server and one probe per second.
      let group = MultiThreadedEventLoopGroup(numberOfThreads: 1)
      let locks = storeConfiguration.makeStore(
        clientName: "exactly-one-pod-sidecar", eventLoopGroup: group,
        logger: telemetry.logger)
      let process = try SidecarProcess(
        configuration: configuration, probeAddress: address, stores: [locks],
        registry: telemetry.registry, eventLoopGroup: group, logger: telemetry.logger
      ) { effects in
        LockSidecar(
          configuration: configuration, timing: timing, store: locks,
          effects: effects, logger: telemetry.logger)
      }
      try await process.run()
    }
  }
}
