import ArgumentParser
import HookCommands

/// The `uninstall` command, which the chart's Helm hooks run.
struct Uninstall: AsyncParsableCommand {
  static let configuration = CommandConfiguration(
    abstract: "Checks that the hook can be uninstalled.", discussion: UninstallOptions.discussion)

  @OptionGroup var options: UninstallOptions

  func run() async throws { try await options.run(for: ExactlyOnePodHook.identity) }
}
