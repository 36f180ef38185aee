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
    let traces = try TraceSettings()
    let process = try GatewayProcess(
      options: options, traces: traces, eventLoopGroup: MultiThreadedEventLoopGroup.singleton,
      telemetry: TracedTelemetry(
        bootstrap: logging.level, component: "cortex-api", metrics: .gateway, traces: traces.export)
    )
    try await process.run()
  }
}
