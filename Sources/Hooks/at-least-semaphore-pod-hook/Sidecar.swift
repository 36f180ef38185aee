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
        at-least-semaphore-pod-hook sidecar <key> <token> [<options>]
        at-least-semaphore-pod-hook sidecar check --probe-address <probe-address> --path <path>
        """,
      discussion: """
        The webhook sets the arguments. `sidecar check` is the probe for Pods on the host \
        network: see `sidecar check --help`.
        """,
      helpNames: [.short, .long])

    @OptionGroup var options: PermitSidecarOptions

    func run() async throws {
      let identity = AtLeastSemaphorePodHook.identity
      let telemetry = Telemetry(
        bootstrap: options.sidecar.logging.level, component: identity.sidecarName, label: "sidecar",
        metrics: .hooks)
      // One thread is enough for occasional heartbeats and one probe per second.
      let group = MultiThreadedEventLoopGroup(numberOfThreads: 1)
      let stores = StoreFactory(
        clientName: identity.sidecarName, eventLoopGroup: group, logger: telemetry.logger)
      let queue = options.permit.queue
      let permits: any PermitHolderStore =
        if queue.locks.usesLeases {
          RemoteSemaphoreStore(
            client: try options.sidecar.remote.makeClient(eventLoopGroup: group),
            staleAfter: queue.staleAfter)
        } else {
          try stores.makePermitStore(queue)
        }
      let semaphore = try stores.makeSemaphore(over: permits, queue, name: identity.hookName)
      let configuration = options.sidecar.configuration(now: SystemTime().unixSeconds)
      let process = try SidecarProcess(
        configuration: configuration, probeAddress: options.sidecar.probeAddress(for: identity),
        store: semaphore, registry: telemetry.registry, eventLoopGroup: group,
        logger: telemetry.logger
      ) { effects in
        PermitSidecar(
          configuration: configuration, settings: options.settings, semaphore: semaphore,
          effects: effects, logger: telemetry.logger)
      }
      try await process.run()
    }
  }
}
