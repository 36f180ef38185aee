import ArgumentParser
import Gateway
import NIOPosix
import OTLP
import ServiceKit

struct Serve: AsyncParsableCommand {
  static let configuration = CommandConfiguration(
    abstract: "Serve the API in front of a provider of models (the default).")

  @OptionGroup(title: "Serving") var options: GatewayOptions
  @OptionGroup var logging: LoggingOptions

  func run() async throws {
    // Prompts may have megabytes.
    LargeAllocations.returnToSystem()
    var reader = OptionReader()
    let configuration = options.resolve(&reader)
    let level = logging.resolve(&reader)
    let traces = OTLPConfiguration(reader: &reader, serviceName: "cortex-api")
    try reader.finish()
    let process = try GatewayProcess(
      configuration: configuration, eventLoopGroup: MultiThreadedEventLoopGroup.singleton,
      telemetry: GatewayTelemetry(bootstrap: level, traces: traces))
    try await process.run()
  }
}
