package import ArgumentParser
import Synchronization

/// The environment and the errors of the command line that is being parsed.
///
/// ArgumentParser creates the declarations of options itself, so they find the context in a
/// task-local value. There is none while the help is written, which therefore shows the declared
/// defaults. An invalid option takes its default and parsing continues, so that all errors are
/// reported together.
package final class OptionContext: Sendable {
  @TaskLocal static var current: OptionContext?

  private let arguments: ArraySlice<String>
  private let environment: [String: String]
  private let errors = Mutex<[OptionError]>([])
  /// The parsed values by `name=text`. ArgumentParser evaluates a declaration several times, but a
  /// secret's file may be a pipe.
  private let values = Mutex<[String: any Sendable]>([:])

  init(arguments: [String], environment: [String: String]) {
    self.arguments = arguments.prefix { $0 != "--" }
    self.environment = environment
  }

  /// Reports an option that conflicts with another. Call it only from `validate()`; later, throw a
  /// ``UsageError``.
  ///
  /// - Parameters:
  ///   - name: The option's name without leading dashes.
  ///   - value: The option's value, or `nil` if it is missing or secret.
  ///   - allowed: A noun phrase that describes valid values.
  package static func reject(_ name: String, value: String?, allowed: String) {
    reject(UsageError(name, value: value, allowed: allowed))
  }

  /// Reports an invalid positional argument or variable from `validate()` or from a `transform`.
  package static func reject(_ usage: UsageError) {
    guard let current else { preconditionFailure("Use parse(_:environment:) to parse options") }
    usage.errors.forEach(current.record)
  }

  /// Whether the command line or the environment sets the option `name`, even to its default.
  package static func isSet(_ name: String) -> Bool {
    current?.isOnCommandLine(name) == true || current?.variable(for: name) != nil
  }

  /// Returns a variable that is set and not empty, as the initial value of a plain ArgumentParser
  /// declaration. Returns `nil` while the help is written.
  package static func variable(_ name: String) -> String? {
    current?.environment[name].flatMap { $0.isEmpty ? nil : $0 }
  }

  /// Parses the value of `--<name>`. Returns `nil` after recording an error.
  static func fromArgument<Value>(
    _ name: String, _ text: String, _ format: OptionFormat<Value>
  ) throws -> Value? {
    guard let current else {
      guard let value = try format.parse(text) else { throw ValidationError(format.allowed) }
      return value
    }
    return current.value(name, text, format)
  }

  /// Parses an option's variable, unless the command line overrides it.
  func fromEnvironment<Value>(_ name: String, _ format: OptionFormat<Value>) -> Value? {
    guard !isOnCommandLine(name), let text = variable(for: name) else { return nil }
    return value(name, text, format)
  }

  func secretFromEnvironment(_ name: String) -> Secret? {
    let fileOption = name + "-file"
    guard !isOnCommandLine(fileOption), let text = variable(for: name) else {
      return fromEnvironment(fileOption, .secretFile)
    }
    if variable(for: fileOption) != nil {
      let variable = EnvironmentName.variable(for: name)
      Self.reject(
        fileOption, value: nil, allowed: "either \(variable) or \(variable)_FILE, not both")
    }
    return Secret(text)
  }

  /// Throws the errors in the options of `command`.
  func finish(_ command: any ParsableArguments.Type) throws {
    var found = namingVariables(in: UsageError(errors: errors.withLock { $0 })).errors
    guard !found.isEmpty else { return }
    // ArgumentParser also evaluates the declarations of a default subcommand that does not run.
    let description = try CommandDescription(command)
    found.removeAll { $0.variable != nil && $0.option.map(description.hasArgument) == false }
    if !found.isEmpty { throw UsageError(errors: found) }
  }

  /// Adds the variable to each error whose option came from the environment.
  func namingVariables(in usage: UsageError) -> UsageError {
    UsageError(
      errors: usage.errors.map { error in
        guard let option = error.option, option.hasPrefix("--") else { return error }
        let name = String(option.dropFirst(2))
        guard !isOnCommandLine(name), variable(for: name) != nil else { return error }
        return OptionError(
          option: option, variable: EnvironmentName.variable(for: name), value: error.value,
          allowed: error.allowed)
      })
  }

  private func value<Value>(_ name: String, _ text: String, _ format: OptionFormat<Value>) -> Value?
  {
    let key = "\(name)=\(text)"
    if let known = values.withLock({ $0[key] }) { return known as? Value }
    var allowed = format.allowed
    do {
      if let value = try format.parse(text) {
        values.withLock { $0[key] = value }
        return value
      }
    } catch {
      allowed += " (\(error))"
    }
    Self.reject(name, value: format.isSensitive(text) ? nil : text, allowed: allowed)
    return nil
  }

  private func record(_ error: OptionError) {
    errors.withLock { if !$0.contains(error) { $0.append(error) } }
  }

  private func variable(for name: String) -> String? {
    environment[EnvironmentName.variable(for: name)].flatMap { $0.isEmpty ? nil : $0 }
  }

  private func isOnCommandLine(_ name: String) -> Bool {
    let spellings: [Substring] = ["--\(name)", "--no-\(name)"]
    return arguments.contains { argument in spellings.contains(argument.prefix { $0 != "=" }) }
  }
}

extension ParsableArguments {
  /// Parses and validates `arguments`, and takes missing options from `environment`.
  ///
  /// - Throws: ``UsageError`` with all invalid options, or ArgumentParser's error for an unknown one.
  package static func parse(_ arguments: [String], environment: [String: String]) throws -> Self {
    let context = OptionContext(arguments: arguments, environment: environment)
    let options = try OptionContext.$current.withValue(context) { try parse(arguments) }
    try context.finish(Self.self)
    return options
  }
}
