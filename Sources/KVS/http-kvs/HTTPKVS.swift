import ArgumentParser
import Glibc
import KeyValueServer
import NIOPosix
import OTLP
import ObjectStore
import ServiceKit

@main
struct Program {
  static func main() async {
    await CommandLineProgram.main(HTTPKVS.self, refusing: [.httpKeepalive])
  }
}

/// The `http-kvs` command: reads the options, opens the storage backend and runs the server.
struct HTTPKVS: AsyncParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "http-kvs",
    abstract: "An HTTP key-value store for values of any size, backed by S3 or a directory.",
    discussion: "It also serves as a build cache and as a state backend for OpenTofu.",
    version: CommandLineProgram.version)

  @OptionGroup var options: ServingOptions
  @OptionGroup var logging: LoggingOptions

  func run() async throws {
    LargeAllocations.returnToSystem()
    // A write beyond `RLIMIT_FSIZE` should fail with `EFBIG` instead of killing the process.
    signal(SIGXFSZ, SIG_IGN)
    let traces = try OTLPConfiguration(serviceName: "http-kvs")

    let telemetry = TracedTelemetry(
      bootstrap: logging.level, component: "http-kvs", metrics: .keyValue, traces: traces)
    options.logWarnings(to: telemetry.logger)
    let group = MultiThreadedEventLoopGroup.singleton
    let process = try KeyValueProcess(
      options: options,
      store: options.store.makeStore(eventLoopGroup: group, logger: telemetry.logger),
      eventLoopGroup: group, telemetry: telemetry)
    try await process.run()
  }
}
