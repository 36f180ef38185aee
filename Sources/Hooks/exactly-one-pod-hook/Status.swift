import ArgumentParser
import Coordination
import Logging
import NIOPosix
import PodHook
import ServiceKit

/// The `status` command, which prints the holders and waiters of locks.
struct Status: AsyncParsableCommand {
  static let configuration = CommandConfiguration(
    abstract: "Shows the holder of one lock or of all held locks.")

  @Argument(
    help:
      "The lock as <namespace>/<key>, or a pattern such as '<namespace>/*' (default: all).")
  var key: String?

  @OptionGroup var printing: StatusOptions
  @OptionGroup(title: "Store") var store: StoreOptions
  @OptionGroup(title: "Cluster") var kubernetes: KubernetesOptions
  @OptionGroup var logging: LoggingOptions

  func run() async throws {
    var reader = OptionReader()
    let printer = printing.resolve(&reader)
    let selector = KeySelector.read(key, &reader)
    let makeStore = store.commandStoreFactory(&reader, kubernetes, logging)
    try reader.finish()
    let locks = makeStore()
    try await withRunningStores([locks]) {
      try await printer.run { try await LockInspection(store: locks).status(selector) }
    }
  }
}

extension StoreOptions {
  /// Reads the options and returns a closure that creates the store for a one-shot command. Call
  /// the closure only after the options have been validated.
  func commandStoreFactory(
    _ reader: inout OptionReader, _ kubernetes: KubernetesOptions, _ logging: LoggingOptions
  ) -> () -> any LockStore {
    let configuration = resolve(&reader, command: kubernetes, identity: .exactlyOne(variant: nil))
    let level = logging.resolve(&reader)
    return {
      // Logging is suppressed, because the command prints its own errors.
      let telemetry = Telemetry(bootstrap: max(level, .critical), component: "command")
      return configuration.makeStore(
        clientName: "exactly-one-pod-hook",
        eventLoopGroup: MultiThreadedEventLoopGroup(numberOfThreads: 1),
        logger: telemetry.logger)
    }
  }
}
