import ArgumentParser
import JSON

/// Translates `--flag=true` and `--flag=false`, which Kubernetes programs accept, into the forms
/// that ArgumentParser accepts: `--flag`, and `--no-flag` or no argument.
enum BooleanFlags {
  /// Returns `arguments` without values on Boolean flags. The last use of a flag wins.
  ///
  /// Values of other options and everything after `--` are unchanged.
  ///
  /// - Throws: ``UsageError`` if the value of a flag is not a Boolean.
  static func removingValues(
    from arguments: [String], of root: any ParsableCommand.Type
  ) throws -> [String] {
    // The help dump is ArgumentParser's only public description of a command's arguments.
    var command = CommandDescription(json: try JSONValue(parsing: root._dumpHelp())["command"])
    var result: [String] = []
    var errors: [OptionError] = []
    var rest = arguments[...]
    while rest.first != "--", let argument = rest.popFirst() {
      let name = String(argument.prefix { $0 != "=" })
      guard name != argument, let aliases = command.aliases(of: name, kind: "flag") else {
        result.append(argument)
        if let subcommand = command.subcommand(named: argument) {
          command = subcommand
        } else if command.aliases(of: argument, kind: "option") != nil, rest.first != "--",
          let value = rest.popFirst()
        {
          result.append(value)
        }
        continue
      }
      let text = String(argument.dropFirst(name.count + 1))
      guard let isOn = OptionReader.parseBool(text) else {
        errors.append(
          OptionError(option: name, variable: nil, value: text, allowed: "true or false"))
        continue
      }
      if isOn {
        result.append(name)
      } else if let inversion = command.inversion(of: name) {
        result.append(inversion)
      } else {
        result.removeAll(where: aliases.contains)
      }
    }
    guard errors.isEmpty else { throw UsageError(errors: errors) }
    return result + rest
  }
}

/// A command in the help dump.
private struct CommandDescription {
  let json: JSONValue?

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
