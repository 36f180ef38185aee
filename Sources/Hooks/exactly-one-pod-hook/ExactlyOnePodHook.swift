import ArgumentParser
import HookSidecar
import HookWebhook
import PodContract
import ServiceKit

@main
struct Program {
  static func main() async {
    await withTaskExecutorPreference(SidecarThread.executorIfSidecar) { () -> Void in
      await CommandLineProgram.main(
        ExactlyOnePodHook.self, refusing: WebhookOptions.originalSettings)
    }
  }
}

/// The root command.
struct ExactlyOnePodHook: AsyncParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "exactly-one-pod-hook",
    abstract: "Runs at most one Pod per key.",
    version: CommandLineProgram.version,
    subcommands: [Webhook.self, Sidecar.self, Status.self, Release.self, Uninstall.self])

  static let identity = HookIdentity.exactlyOne(variant: nil)
}
