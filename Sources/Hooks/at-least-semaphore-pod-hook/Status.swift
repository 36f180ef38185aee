import ArgumentParser
import HookCommands

/// The `status` command, which prints the holders and waiters of semaphores.
struct Status: AsyncParsableCommand {
  static let configuration = CommandConfiguration(
    abstract: "Shows the permit holders of one semaphore or of all semaphores.",
    discussion: """
      LENGTH is the number of permits. STALE counts holders whose renewals are overdue, and \
      RECLAIMED the permits that were taken from such holders. In JSON, FREE is `queue` and \
      IN USE is `inFlight`.
      """)

  @OptionGroup var status: StatusOptions
  @OptionGroup var semaphores: SemaphoreCommandOptions

  func run() async throws {
    let cluster = try ClusterReader(of: AtLeastSemaphorePodHook.identity, semaphores.kubernetes)
    try await semaphores.makeInspection().run { [status] inspection in
      try await status.printer.run { try await cluster.status(status.selector, of: inspection) }
    }
  }
}
