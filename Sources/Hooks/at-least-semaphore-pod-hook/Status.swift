import ArgumentParser
import Coordination
import PodHook
import ServiceKit

struct Status: AsyncParsableCommand {
  static let configuration = CommandConfiguration(
    abstract: "Shows a semaphore and who has its permits, or all semaphores.")

  @Argument(
    help: "The semaphore: <namespace>/<key>, or a pattern: '<namespace>/*'. Without it: all.")
  var key: String?

  @OptionGroup var printing: StatusOptions
  @OptionGroup(title: "Queue") var queue: QueueOptions
  @OptionGroup(title: "Store") var store: StoreOptions
  @OptionGroup var logging: LoggingOptions

  func run() async throws {
    var reader = OptionReader()
    let printer = printing.resolve(&reader)
    let wanted = WantedKeys.read(key, &reader)
    let inspecting = Inspecting(store, queue, logging, &reader)
    try reader.finish()
    try await inspecting.run { inspection in
      try await printer.run { try await inspection.status(wanted) }
    }
  }
}
