import ArgumentParser
import ChromiumServer
import Logging
import NIOPosix
import ServiceKit

@main
struct Program {
  static func main() async { await CommandLineProgram.main(ServeCommand.self) }
}

struct ServeCommand: AsyncParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "chrome-devtools-protocol-server",
    abstract: "Serves headless Chromium to clients of the Chrome DevTools Protocol.",
    version: CommandLineProgram.version)

  @OptionGroup(title: "Serving") var serving: ChromiumOptions
  @OptionGroup var logging: LoggingOptions

  func run() async throws {
    var reader = OptionReader()
    let configuration = serving.resolve(&reader)
    let level = logging.resolve(&reader)
    try reader.finish()
    let telemetry = Telemetry(
      bootstrap: level, component: "chrome-devtools-protocol-server", metrics: .chromium)
    configuration.warn(telemetry.logger)
    let process = try await ChromiumProcess(
      configuration: configuration,
      eventLoopGroup: MultiThreadedEventLoopGroup.singleton, telemetry: telemetry)
    try await process.run()
  }
}
