import ArgumentParser
import PodHook
import ServiceKit

@main
struct Program {
  static func main() async { await CommandLineProgram.main(ExactlyOnePodHook.self) }
}

/// The root command and the defaults that its subcommands share.
struct ExactlyOnePodHook: AsyncParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "exactly-one-pod-hook",
    abstract: "Runs at most one Pod per key.",
    version: CommandLineProgram.version,
    subcommands: [Webhook.self, Sidecar.self, Status.self, Release.self])

  static let image = "localhost/hippocampus/exactly-one-pod-hook:dev"
  static let probePort = 65531
}
