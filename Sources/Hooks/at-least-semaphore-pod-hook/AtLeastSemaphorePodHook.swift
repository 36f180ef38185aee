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
        AtLeastSemaphorePodHook.self, refusing: WebhookOptions.originalSettings)
    }
  }
}

/// The root command.
struct AtLeastSemaphorePodHook: AsyncParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "at-least-semaphore-pod-hook",
    abstract: "Limits each key to N Pods. A network partition can cause an extra Pod.",
    version: CommandLineProgram.version,
    subcommands: [Webhook.self, Sidecar.self, Status.self, Release.self, Uninstall.self])

  static let identity = HookIdentity.atLeastSemaphore(variant: nil)
}
