import ArgumentParser
import Coordination
import Core
import HookSidecar
import HookWebhook
import NIOPosix
import PodContract
import ServiceKit
import StoreAPI
import StoreAccess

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
        exactly-one-pod-hook sidecar <key> <token> [<options>]
        exactly-one-pod-hook sidecar check --probe-address <probe-address> --path <path>
        """,
      discussion: """
        The webhook sets the arguments. `sidecar check` is the probe for Pods on the host \
        network: see `sidecar check --help`.
        """,
      helpNames: [.short, .long])

    @OptionGroup var options: LockSidecarOptions

    func run() async throws {
      let identity = ExactlyOnePodHook.identity
      let telemetry = Telemetry(
        bootstrap: options.sidecar.logging.level, component: identity.sidecarName, label: "sidecar",
        metrics: .hooks)
      // One thread is enough for occasional renewals and one probe per second.
      let group = MultiThreadedEventLoopGroup(numberOfThreads: 1)
      let stores = StoreFactory(
        clientName: identity.sidecarName, eventLoopGroup: group, logger: telemetry.logger)
      let locks: any LockHolderStore =
        if options.lock.store.usesLeases {
          RemoteLockStore(client: try options.sidecar.remote.makeClient(eventLoopGroup: group))
        } else {
          try stores.makeLockStore(options.lock.store)
        }
      let configuration = options.sidecar.configuration(now: SystemTime().unixSeconds)
      let process = try SidecarProcess(
        configuration: configuration, probeAddress: options.sidecar.probeAddress(for: identity),
        store: locks, registry: telemetry.registry, eventLoopGroup: group,
        logger: telemetry.logger
      ) { effects in
        LockSidecar(
          configuration: configuration, timing: options.timing, store: locks, effects: effects,
          logger: telemetry.logger)
      }
      try await process.run()
    }
  }
}
