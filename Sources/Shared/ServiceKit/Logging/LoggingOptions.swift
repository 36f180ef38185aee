package import ArgumentParser
package import Logging

/// The logging option that every command shares.
package struct LoggingOptions: ParsableArguments {
  @Option(
    name: .customLong("log-level"),
    help: "The log level: trace, debug, info, notice, warning, error or critical (default: info).",
    completion: .choices(of: Logger.Level.self))
  package var logLevel: String?

  package init() {}

  /// Returns the level from `--log-level`, then `LOG_LEVEL`, and defaults to info.
  package func resolve(_ reader: inout OptionReader) -> Logger.Level {
    reader.choice("log-level", flag: logLevel, default: .info)
  }
}
