import ArgumentParser
package import Logging

/// The logging option that every command shares.
package struct LoggingOptions: ParsableArguments, Sendable {
  @Option(
    "log-level", .choice,
    help: "The log level: trace, debug, info, notice, warning, error or critical.")
  package var level = Logger.Level.info

  package init() {}

}
