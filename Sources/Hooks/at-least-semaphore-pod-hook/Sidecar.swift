import ArgumentParser
import HookSidecar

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
      commandName: "keep", abstract: "Holds this Pod's permit and renews it.",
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

    func run() async throws { try await options.run() }
  }
}
