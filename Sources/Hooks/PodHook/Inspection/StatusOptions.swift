package import ArgumentParser
import Coordination
package import ServiceKit

/// The output options of the `status` command.
package struct StatusOptions: ParsableArguments {
  @Option(
    name: .shortAndLong, help: "The format: table, wide, json, yaml or name (default: table).",
    completion: .choices(of: OutputFormat.self))
  package var output: String?

  @Flag(name: .shortAndLong, help: "Keep running and print changes until interrupted.")
  package var watch = false

  package init() {}

  package func resolve(_ reader: inout OptionReader) -> StatusPrinter {
    StatusPrinter(
      format: reader.choice("output", flag: output, default: OutputFormat.table),
      isWatching: watch)
  }
}
