import ArgumentParser
import ChromiumServer
import Logging
import NIOPosix
import ServiceKit

@main
struct Program {
  static func main() async {
    await CommandLineProgram.main(
      ServeCommand.self,
      refusing: [
        .httpKeepalive, .init("local-address", use: "address"),
        .init("remote-address", because: "the server starts its own browsers; see --chromium"),
      ])
  }
}

struct ServeCommand: AsyncParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "chrome-devtools-protocol-server",
    abstract: "Serves headless Chromium to clients of the Chrome DevTools Protocol.",
    version: CommandLineProgram.version)

  @OptionGroup var options: ChromiumOptions
  @OptionGroup var logging: LoggingOptions

  func run() async throws {
    let telemetry = Telemetry(
      bootstrap: logging.level, component: "chrome-devtools-protocol-server", metrics: .chromium)
    options.logWarnings(to: telemetry.logger)
    let process = try await ChromiumProcess(
      options: options,
      eventLoopGroup: MultiThreadedEventLoopGroup.singleton, telemetry: telemetry)
    try await process.run()
  }
}
