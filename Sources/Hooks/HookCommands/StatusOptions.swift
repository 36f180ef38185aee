import ArgumentParser
import ServiceKit

/// The arguments of the `status` command that say what it prints, and how.
package struct StatusOptions: ParsableArguments, Sendable {
  @Argument(
    help: ArgumentHelp(
      "A key as <namespace>/<key>, or a pattern such as '<namespace>/*' (default: all).",
      valueName: "key"),
    transform: KeySelector.argument)
  private var key: KeySelector?

  @Option(
    name: .shortAndLong, help: "The format: table, wide, json or name (default: table).",
    completion: .list(OutputFormat.allCases.map(\.rawValue)), transform: Self.format)
  private var output = OutputFormat.table

  @Flag(name: .shortAndLong, help: "Keep running and print changes until interrupted.")
  private var watch = false

  package init() {}

  /// The locks or semaphores to print.
  package var selector: KeySelector { key ?? .all }
  /// Prints to standard output in the chosen format.
  package var printer: StatusPrinter { StatusPrinter(format: output, isWatching: watch) }

  private static func format(_ text: String) -> OutputFormat {
    if let format = OutputFormat(rawValue: text) { return format }
    let names = OutputFormat.allCases.map(\.rawValue)
    OptionContext.reject("output", value: text, allowed: names.joined(separator: ", "))
    return .table
  }
}
