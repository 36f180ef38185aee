import ArgumentParser
import Coordination
import PodHook
import ServiceKit

/// The `status` command, which prints the holders and waiters of semaphores.
struct Status: AsyncParsableCommand {
  static let configuration = CommandConfiguration(
    abstract: "Shows the permit holders of one semaphore or of all semaphores.",
    discussion: """
      LENGTH is the number of permits. STALE counts holders whose heartbeats are overdue, and \
      RECLAIMED the permits that were taken from such holders. In JSON and YAML, FREE is `queue` \
      and IN USE is `inFlight`.
      """)

  @Argument(
    help: "The semaphore as <namespace>/<key>, or a pattern such as '<namespace>/*' (default: all)."
  )
  var key: String?

  @OptionGroup var printing: StatusOptions
  @OptionGroup(title: "Queue") var queue: QueueOptions
  @OptionGroup(title: "Store") var store: StoreOptions
  @OptionGroup(title: "Cluster") var kubernetes: KubernetesOptions
  @OptionGroup var logging: LoggingOptions

  func run() async throws {
    var reader = OptionReader()
    let printer = printing.resolve(&reader)
    let selector = KeySelector.read(key, &reader)
    let runner = InspectionRunner(store, queue, kubernetes, logging, &reader)
    try reader.finish()
    try await runner.run { inspection in
      try await printer.run { try await inspection.status(selector) }
    }
  }
}
