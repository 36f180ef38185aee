import ArgumentParser
import HookSidecar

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

    func run() async throws { try await options.run() }
  }
}
