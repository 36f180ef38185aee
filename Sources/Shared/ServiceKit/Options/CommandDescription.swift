import ArgumentParser
import JSON

/// A command in the help dump, ArgumentParser's only public description of its arguments.
///
/// The dump is slow, so a valid command line without `--flag=value` never needs it.
struct CommandDescription {
  private let json: JSONValue?

  init(_ command: any ParsableArguments.Type) throws {
    json = try JSONValue(parsing: command._dumpHelp())["command"]
  }

  private init(json: JSONValue) { self.json = json }

  /// Whether the command has the flag or option `name`, with dashes.
  func hasArgument(_ name: String) -> Bool {
    aliases(of: name, kind: "option") != nil || aliases(of: name, kind: "flag") != nil
  }

  func subcommand(named name: String) -> CommandDescription? {
    let match = json?["subcommands"]?.array?.first { $0["commandName"]?.string == name }
    return match.map { CommandDescription(json: $0) }
  }

  /// Returns all names of an argument of this command or its default subcommand, with dashes.
  ///
  /// - Parameter kind: `flag` or `option`.
  func aliases(of name: String, kind: String) -> [String]? {
    for argument in json?["arguments"]?.array ?? [] where argument["kind"]?.string == kind {
      let names = (argument["names"]?.array ?? []).map { entry -> String in
        let dashes = entry["kind"]?.string == "long" ? "--" : "-"
        return dashes + (entry["name"]?.string ?? "")
      }
      if names.contains(name) { return names }
    }
    guard let fallback = json?["defaultSubcommand"]?.string else { return nil }
    return subcommand(named: fallback)?.aliases(of: name, kind: kind)
  }

  /// Returns `--no-flag` for `--flag` and the reverse, if the command has it.
  func inversion(of name: String) -> String? {
    let opposite = name.hasPrefix("--no-") ? "--\(name.dropFirst(5))" : "--no-\(name.dropFirst(2))"
    return aliases(of: opposite, kind: "flag") == nil ? nil : opposite
  }
}
