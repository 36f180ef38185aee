import ArgumentParser
import ExporterMerger
import Logging
import ServiceKit

@main
struct Program {
  static func main() async {
    await CommandLineProgram.main(
      MergeCommand.self, refusing: [.httpKeepalive, .init("merger-port", use: "address")])
  }
}

/// The `exporter-merger` command, which serves several Prometheus exporters' metrics as one.
struct MergeCommand: AsyncParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "exporter-merger",
    abstract: "Serves the metrics of several Prometheus exporters as one.",
    version: CommandLineProgram.version)

  @OptionGroup var merger: MergerOptions
  @OptionGroup var logging: LoggingOptions

  func run() async throws {
    let telemetry = Telemetry(bootstrap: logging.level, component: "exporter-merger")
    try await MergerProcess(merger, logger: telemetry.logger).run()
  }
}
