import ArgumentParser
import HookCommands

/// The `status` command, which prints the holders and waiters of locks.
struct Status: AsyncParsableCommand {
  static let configuration = CommandConfiguration(
    abstract: "Shows the holder of one lock, or of all that are held or wanted.")

  @OptionGroup var status: StatusOptions
  @OptionGroup var locks: LockCommandOptions

  func run() async throws {
    let cluster = try ClusterReader(of: ExactlyOnePodHook.identity, locks.kubernetes)
    try await locks.makeInspection().run { [status] inspection in
      try await status.printer.run { try await cluster.status(status.selector, of: inspection) }
    }
  }
}
