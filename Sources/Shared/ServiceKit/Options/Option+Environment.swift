package import ArgumentParser

extension Option where Value: Sendable {
  /// Declares an option that comes from the command line, the environment or its default.
  ///
  /// ```swift
  /// @Option("max-connections", .integer(in: 1...65535), help: "The most clients at a time.")
  /// var maximumConnections = 1024
  /// ```
  ///
  /// This reads `--max-connections`, then `MAX_CONNECTIONS`. An empty variable counts as unset.
  ///
  /// - Parameters:
  ///   - fallback: The default, which is appended to the help.
  ///   - name: The option's name without leading dashes.
  ///   - format: Parses the value.
  ///   - help: A sentence that describes the option.
  package init(
    wrappedValue fallback: Value, _ name: String, _ format: OptionFormat<Value>, help: ArgumentHelp
  ) {
    var help = help
    if help.abstract.last == "." { help.abstract.removeLast() }
    help.abstract += " (default: \(format.describe(fallback)))."
    self.init(
      name: name, initial: OptionContext.current?.fromEnvironment(name, format) ?? fallback,
      help: help, completion: format.completion
    ) { try OptionContext.fromArgument(name, $0, format) ?? fallback }
  }

  /// Declares an option that is `nil` unless the command line or the environment sets it.
  package init<Wrapped>(_ name: String, _ format: OptionFormat<Wrapped>, help: ArgumentHelp)
  where Value == Wrapped? {
    self.init(
      name: name, initial: OptionContext.current?.fromEnvironment(name, format), help: help,
      completion: format.completion
    ) { try OptionContext.fromArgument(name, $0, format) }
  }

  /// Declares a secret. It never comes from an argument, which every user of the machine can see.
  ///
  /// The sources are the file in `--<name>-file`, then either the variable `<NAME>` or the file in
  /// `<NAME>_FILE`. A file's final line ends are removed. Errors never include the secret.
  ///
  /// - Parameters:
  ///   - name: The option's name without `-file`, such as `redis-password`.
  ///   - help: A sentence that describes the file.
  package init(secret name: String, help: ArgumentHelp) where Value == Secret? {
    self.init(
      name: name + "-file", initial: OptionContext.current?.secretFromEnvironment(name),
      help: help, completion: .file()
    ) { try OptionContext.fromArgument(name + "-file", $0, .secretFile) }
  }

  private init(
    name: String, initial: Value, help: ArgumentHelp, completion: CompletionKind?,
    transform: @escaping @Sendable (String) throws -> Value
  ) {
    self.init(
      wrappedValue: initial, name: .customLong(name), help: help, completion: completion,
      transform: transform)
  }
}

extension Flag<Bool> {
  /// Declares `--<name>`, `--no-<name>` and `--<name>=true|false`, which fall back to the variable
  /// `<NAME>` and then to the default.
  package init(wrappedValue fallback: Bool, _ name: String, help: ArgumentHelp) {
    self.init(
      wrappedValue: OptionContext.current?.fromEnvironment(name, .boolean) ?? fallback,
      name: .customLong(name), inversion: .prefixedNo, help: help)
  }
}
