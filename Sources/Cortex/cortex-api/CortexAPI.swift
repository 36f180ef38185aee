import Accounting
import ArgumentParser
import ServiceKit

@main
struct Program {
  static func main() async { await CommandLineProgram.main(CortexAPI.self) }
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
