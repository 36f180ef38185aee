import ArgumentParser
import HookStatus

/// The `status` command, which prints the holders and waiters of locks.
struct Status: AsyncParsableCommand {
  static let configuration = CommandConfiguration(
    abstract: "Shows the holder of one lock or of all held locks.")

  @OptionGroup var status: StatusOptions
  @OptionGroup var locks: LockCommandOptions

  func run() async throws {
    let queue = try QueueReader(of: ExactlyOnePodHook.identity, locks.kubernetes)
    try await locks.makeInspection().run { [status] inspection in
      try await status.printer.run {
        await queue.complete(try await inspection.status(status.selector))
      }
    }
  }
}
