import Core

/// An invalid option.
package struct OptionError: Hashable, Sendable, CustomStringConvertible {
  /// The option including `--`, or `nil` if there is only an environment variable.
  package let option: String?

  /// The environment variable that supplied the value, or `nil` for the command line.
  package let variable: String?

  /// The value; `nil` if it is a secret, or if there is none.
  package let value: String?

  /// A noun phrase that describes valid values: "a whole number from 1 to 65535".
  package let allowed: String

  /// Omits a value that looks secret: a URL with credentials or a query, or the JSON or PEM text of
  /// a key in place of its path.
  init(option: String?, variable: String?, value: String?, allowed: String) {
    self.option = option
    self.variable = variable
    self.value = value.flatMap { text in
      let hasCredentials = text.contains("@") && !text.hasPrefix("unix:")
      let hasQuery = text.contains("/") && text.contains("?")
      let isKey = ["{", "-----"].contains { text.trimmingWhitespace().hasPrefix($0) }
      return hasCredentials || hasQuery || isKey ? nil : text
    }
    self.allowed = allowed
  }

  package var description: String {
    let source =
      switch (option, variable) {
      case (let option?, let variable?): "\(option) (from the environment variable \(variable))"
      case (let name?, nil), (nil, let name?): name
      case (nil, nil): "options"
      }
    let shown = value.map { "invalid value '\($0.oneLine(to: 200))'" } ?? "missing or invalid"
    return "\(source): \(shown); allowed: \(allowed)".oneLine(to: 1000)
  }
}

/// All invalid options of a command. The process exits with code 64.
package struct UsageError: Error, Hashable, Sendable, CustomStringConvertible {
  /// Never empty.
  package let errors: [OptionError]

  /// One line for each invalid option.
  package var description: String { errors.map(\.description).joined(separator: "\n") }
}

extension UsageError {
  /// Joins several errors into one. Returns `nil` if there are none.
  package init?(joining others: [UsageError]) {
    guard !others.isEmpty else { return nil }
    errors = others.flatMap(\.errors)
  }

  /// An invalid option that is found after parsing.
  ///
  /// - Parameters:
  ///   - name: The option's name without leading dashes.
  ///   - value: The value, or `nil` if it is missing or secret.
  ///   - allowed: A noun phrase that describes valid values.
  package init(_ name: String, value: String?, allowed: String) {
    errors = [OptionError(option: "--" + name, variable: nil, value: value, allowed: allowed)]
  }

  /// An invalid positional argument. `argument` is in capitals, as in the help.
  package init(argument: String, value: String?, allowed: String) {
    errors = [OptionError(option: argument, variable: nil, value: value, allowed: allowed)]
  }

  /// An invalid environment variable that has no option.
  package init(variable: String, value: String?, allowed: String) {
    errors = [OptionError(option: nil, variable: variable, value: value, allowed: allowed)]
  }
}
