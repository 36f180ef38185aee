import ArgumentParser
import Logging
import RedisProxy
import ServiceKit

@main
struct Program {
  static func main() async {
    await CommandLineProgram.main(
      Proxy.self,
      refusing: [
        .httpKeepalive, .init("local-address", use: "address"),
        .init("jitter-percentage", because: "the jitter of --max-lifetime is always 10 %"),
      ])
  }
}

/// The `redis-proxy` command.
struct Proxy: AsyncParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "redis-proxy",
    abstract: "Pools connections to Redis and sends reads to its replicas.",
    version: CommandLineProgram.version)

  @OptionGroup var options: ProxyOptions
  @OptionGroup var logging: LoggingOptions

  func run() async throws {
    let telemetry = Telemetry(bootstrap: logging.level, component: "redis-proxy")
    OpenFiles.raiseLimit()
    let process = try await ProxyProcess(
      options: options, registry: telemetry.registry,
      logger: telemetry.logger)
    ResidentCode.release()
    try await process.run()
  }
}
