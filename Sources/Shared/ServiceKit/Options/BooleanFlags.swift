import ArgumentParser

/// Translates `--flag=true` and `--flag=false`, which Kubernetes programs accept, into the forms
/// that ArgumentParser accepts: `--flag`, and `--no-flag` or no argument.
enum BooleanFlags {
  /// Returns `arguments` without values on Boolean flags.
  ///
  /// Values of other options and everything after `--` are unchanged.
  ///
  /// - Throws: ``UsageError`` if the value of a flag is not a Boolean.
  static func removingValues(
    from arguments: [String], of root: any ParsableCommand.Type
  ) throws -> [String] {
    var command = try CommandDescription(root)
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
      guard let isOn = try OptionFormat.boolean.parse(text) else {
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
