import ArgumentParser

/// Finds options that are given twice with different values, of which ArgumentParser would keep only the last.
enum RepeatedOptions {
  /// Checks a command line that ArgumentParser has accepted. Everything after `--` is ignored.
  ///
  /// - Throws: `ValidationError`, which names the options and omits their values.
  static func check(_ arguments: [String], of root: any ParsableCommand.Type) throws {
    var rest = arguments.prefix { $0 != "--" }
    guard mayRepeat(rest) else { return }
    // Describing evaluates the options of all subcommands, which must not read the environment.
    var command = try OptionContext.$current.withValue(nil) { try CommandDescription(root) }
    var values: [String: Set<String>] = [:]
    while let argument = rest.popFirst() {
      let name = String(argument.prefix { $0 != "=" })
      let attached = name == argument ? nil : String(argument.dropFirst(name.count + 1))
      if let subcommand = command.subcommand(named: argument) {
        command = subcommand
      } else if let aliases = command.aliases(of: name, kind: "option") {
        let value = attached ?? rest.popFirst() ?? ""
        if !command.isRepeating(name) { values[longest(aliases), default: []].insert(value) }
      } else if let aliases = command.aliases(of: name, kind: "flag") {
        let isOn = try attached.flatMap(OptionFormat.boolean.parse) ?? true
        let inverted = name.hasPrefix("--no-") ? command.inversion(of: name) : nil
        values[inverted ?? longest(aliases), default: []].insert("\(isOn == (inverted == nil))")
      }
    }
    let repeated = values.filter { $0.value.count > 1 }.keys.sorted()
    guard !repeated.isEmpty else { return }
    throw ValidationError(
      "\(repeated.joined(separator: ", ")): given more than once, with different values; "
        + "give it once, and see --help for how to name several")
  }

  /// Whether two arguments could name one option. It spares other command lines the slow ``CommandDescription``.
  private static func mayRepeat(_ arguments: ArraySlice<String>) -> Bool {
    let names = arguments.filter { $0.hasPrefix("-") }.map { $0.prefix { $0 != "=" } }
    let hasShortName = names.contains { !$0.hasPrefix("--") }
    let stems = Set(names.map { $0.dropFirst($0.hasPrefix("--no-") ? 5 : 2) })
    return names.count > 1 && (hasShortName || stems.count < names.count)
  }

  private static func longest(_ aliases: [String]) -> String {
    aliases.max { $0.count < $1.count } ?? ""
  }
}
