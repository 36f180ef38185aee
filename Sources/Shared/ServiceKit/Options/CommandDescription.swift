import ArgumentParser
import JSON

/// A command in the help dump, ArgumentParser's only public description of its arguments.
///
/// The dump is slow, so an ordinary command line never needs it.
struct CommandDescription {
  private let json: JSONValue?
  /// It has the default subcommand, which the dump omits unless that has an explicit name.
  private let configuration: CommandConfiguration?

  init(_ command: any ParsableArguments.Type) throws {
    json = try JSONValue(parsing: command._dumpHelp())["command"]
    configuration = (command as? any ParsableCommand.Type)?.configuration
  }

  private init(json: JSONValue, configuration: CommandConfiguration?) {
    self.json = json
    self.configuration = configuration
  }

  /// Whether the command has the flag or option `name`, with dashes.
  func hasArgument(_ name: String) -> Bool {
    aliases(of: name, kind: "option") != nil || aliases(of: name, kind: "flag") != nil
  }

  func subcommand(named name: String) -> CommandDescription? {
    let match = json?["subcommands"]?.array?.first { $0["commandName"]?.string == name }
    let type = configuration?.subcommands.first { $0._commandName == name }
    return match.map { CommandDescription(json: $0, configuration: type?.configuration) }
  }

  /// Returns all names of an argument of this command or its default subcommand, with dashes.
  ///
  /// - Parameter kind: `flag` or `option`.
  func aliases(of name: String, kind: String) -> [String]? {
    argument(named: name, kind: kind).map(Self.names)
  }

  /// Whether an option collects a value from each of its uses.
  func isRepeating(_ name: String) -> Bool {
    argument(named: name, kind: "option")?["isRepeating"] == true
  }

  /// Returns `--no-flag` for `--flag` and the reverse, if the command has it.
  func inversion(of name: String) -> String? {
    let opposite = name.hasPrefix("--no-") ? "--\(name.dropFirst(5))" : "--no-\(name.dropFirst(2))"
    return aliases(of: opposite, kind: "flag") == nil ? nil : opposite
  }

  private func argument(named name: String, kind: String) -> JSONValue? {
    let own = json?["arguments"]?.array?.first {
      $0["kind"]?.string == kind && Self.names(of: $0).contains(name)
    }
    guard own == nil, let fallback = configuration?.defaultSubcommand?._commandName else {
      return own
    }
    return subcommand(named: fallback)?.argument(named: name, kind: kind)
  }

  private static func names(of argument: JSONValue) -> [String] {
    (argument["names"]?.array ?? []).map { entry -> String in
      let dashes = entry["kind"]?.string == "long" ? "--" : "-"
      return dashes + (entry["name"]?.string ?? "")
    }
  }
}
