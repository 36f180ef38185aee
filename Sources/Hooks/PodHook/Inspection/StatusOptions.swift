package import ArgumentParser
import Coordination
package import ServiceKit

/// How `status` prints what it found, and how often.
package struct StatusOptions: ParsableArguments {
  @Option(
    name: .shortAndLong, help: "table, wide, json, yaml or name (default: table).",
    completion: .choices(of: OutputFormat.self))
  package var output: String?

  @Flag(name: .shortAndLong, help: "Go on, and print again what changes, until Ctrl-C.")
  package var watch = false

  package init() {}

  package func resolve(_ reader: inout OptionReader) -> StatusPrinter {
    StatusPrinter(
      format: reader.choice("output", flag: output, default: OutputFormat.table),
      isWatching: watch)
  }
}
