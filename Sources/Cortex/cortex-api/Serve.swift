import ArgumentParser
import Gateway
import NIOPosix
import OTLP
import ServiceKit

/// The `serve` subcommand, which runs the gateway.
struct Serve: AsyncParsableCommand {
  static let configuration = CommandConfiguration(
    abstract: "Run the gateway.")

  @OptionGroup var options: GatewayOptions
  @OptionGroup var logging: LoggingOptions

  func run() async throws {
    // Prompts can be megabytes in size; do not let malloc keep that memory.
    LargeAllocations.returnToSystem()
    LargeAllocations.keepFreedHeap()
    var reader = OptionReader()
    let configuration = options.resolve(&reader)
    let level = logging.resolve(&reader)
    let traces = try OTLPConfiguration(serviceName: "cortex-api")
    try reader.finish()
    let process = try GatewayProcess(
      configuration: configuration, eventLoopGroup: MultiThreadedEventLoopGroup.singleton,
      telemetry: TracedTelemetry(
        bootstrap: level, component: "cortex-api", metrics: .gateway, traces: traces))
    try await process.run()
  }
}
