import ArgumentParser
import ServiceKit

@main
struct Program {
  static func main() async { await CommandLineProgram.main(CortexAPI.self) }
}

struct CortexAPI: AsyncParsableCommand {
  static let configuration = CommandConfiguration(
    commandName: "cortex-api",
    abstract: "A gateway to models behind the OpenAI API: limits, accounting, resumable streams.",
    discussion: "Without a subcommand it serves: `cortex-api serve --help` tells the options.",
    version: CommandLineProgram.version, subcommands: [Serve.self, Ask.self],
    defaultSubcommand: Serve.self)
}
