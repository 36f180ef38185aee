import Accounting
import ArgumentParser
import ServiceKit

@main
struct Program {
  private static let originalSettings: [OriginalSetting] =
    ["host", "port"].map { .init($0, use: "address") }
    + ["redis-host", "redis-port"].map { .init($0, use: "redis-address") }
    + ["rate-limiter-type", "memory-type"].map { .init($0, because: "--redis-address decides") }
    + ["embedding-model", "embedding-retrieval-url"].map {
      .init($0, because: "the agent has no retrieval of its own; see --mcp-servers")
    }
    + ["failure-threshold", "reset-timeout-seconds", "evaluation-window-seconds", "fallback-tier"]
    .map {
      .init("flex-circuit-breaker-\($0)", because: "a failing tier is not replaced")
    }
    + [
      .init("idle-timeout", use: "upstream-idle-timeout"),
      .init("termination-grace-period-seconds", use: "termination-grace-period"),
      .init("sse-buffer-ttl-seconds", because: "streams cannot be resumed"),
    ]

  static func main() async {
    await CommandLineProgram.main(CortexAPI.self, refusing: originalSettings)
  }
}

/// The root command.
struct CortexAPI: AsyncParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "cortex-api",
    abstract: "An LLM gateway for OpenAI and Anthropic clients, with failover and budgets.",
    discussion: "The default subcommand is serve. See `cortex-api serve --help` for its options.",
    version: CommandLineProgram.version, subcommands: [Serve.self, KeysCommand.self],
    defaultSubcommand: Serve.self)
}
