import ArgumentParser
import Coordination
import Logging
import NIOPosix
import PodHook
import ServiceKit

struct Status: AsyncParsableCommand {
  static let configuration = CommandConfiguration(
    abstract: "Shows who holds a lock, or all locks that are held.")

  @Argument(
    help:
      "The lock: <namespace>/<key>, or a pattern: '<namespace>/*'. Without it: all that are held.")
  var key: String?

  @OptionGroup var printing: StatusOptions
  @OptionGroup(title: "Store") var store: StoreOptions
  @OptionGroup var logging: LoggingOptions

  func run() async throws {
    var reader = OptionReader()
    let printer = printing.resolve(&reader)
    let wanted = WantedKeys.read(key, &reader)
    let makeStore = store.reading(&reader, logging)
    try reader.finish()
    let locks = makeStore()
    try await withRunning([locks]) {
      try await printer.run { try await LockInspection(store: locks).status(wanted) }
    }
  }
}

extension StoreOptions {
  /// Reads the options now; makes the store once they are known to be right.
  func reading(
    _ reader: inout OptionReader, _ logging: LoggingOptions
  ) -> () -> any LockStore {
    let configuration = resolve(&reader)
    let level = logging.resolve(&reader)
    return {
      // What goes wrong is said once, by the command itself.
      let telemetry = Telemetry(bootstrap: max(level, .critical), label: "command")
      return configuration.makeStore(
        clientName: "exactly-one-pod-hook",
        eventLoopGroup: MultiThreadedEventLoopGroup(numberOfThreads: 1),
        logger: telemetry.logger)
    }
  }
}
