import Core

/// Resolves each option from the command line, then the environment, then its default.
///
/// For an invalid value the reader records an error and returns the default, so that one
/// ``finish()`` at the end reports all of them together:
///
/// ```swift
/// var reader = OptionReader()
/// let port = reader.integer("port", flag: options.port, default: 9443, in: 1...65535)
/// try reader.finish()
/// ```
///
/// An environment variable that is set but empty counts as not set; an empty flag is a value.
package struct OptionReader: Sendable {
  private let environment: [String: String]
  private var errors: [OptionError] = []
  /// The options whose value came from an environment variable.
  private var fromEnvironment: Set<String> = []

  package init(environment: [String: String] = ProcessEnvironment.current) {
    self.environment = environment
  }

  /// Throws if any option was invalid.
  package func finish() throws(UsageError) {
    if !errors.isEmpty { throw UsageError(errors: errors) }
  }

  /// Reads an option of any type.
  ///
  /// - Parameters:
  ///   - name: The option's name without leading dashes.
  ///   - flag: The value from the command line, if given.
  ///   - fallback: The value if the option is missing or invalid.
  ///   - allowed: A noun phrase that describes valid values, for the error message.
  ///   - parse: Returns the value, or `nil` if the text is invalid.
  package mutating func value<Value>(
    _ name: String, flag: String?, default fallback: Value, allowed: @autoclosure () -> String,
    parse: (String) -> Value?
  ) -> Value {
    value(name, flag: flag, allowed: allowed(), parse: parse) ?? fallback
  }

  /// Reads an option of any type that has no default.
  package mutating func value<Value>(
    _ name: String, flag: String?, allowed: @autoclosure () -> String, parse: (String) -> Value?
  ) -> Value? {
    guard let (text, variable) = text(of: name, flag: flag) else { return nil }
    if let value = parse(text) { return value }
    recordError(name, variable: variable, value: text, allowed: allowed())
    return nil
  }

  /// Records an error found by validating several options together. Pass `nil` for a secret or
  /// missing value.
  package mutating func reject(_ name: String, value: String?, allowed: String) {
    let variable = fromEnvironment.contains(name) ? EnvironmentName.variable(for: name) : nil
    recordError(name, variable: variable, value: value, allowed: allowed)
  }

  private mutating func recordError(
    _ name: String, variable: String?, value: String?, allowed: String
  ) {
    errors.append(
      OptionError(option: "--" + name, variable: variable, value: value, allowed: allowed))
  }

  /// Records an invalid positional argument. `name` is in capitals, as in the help.
  package mutating func rejectArgument(_ name: String, value: String?, allowed: String) {
    errors.append(OptionError(option: name, variable: nil, value: value, allowed: allowed))
  }

  /// Records an invalid environment variable that has no command-line option.
  package mutating func rejectVariable(_ name: String, value: String?, allowed: String) {
    errors.append(OptionError(option: nil, variable: name, value: value, allowed: allowed))
  }

  /// The value of an environment variable that is set and not empty.
  package func variable(_ name: String) -> String? {
    guard let value = environment[name], !value.isEmpty else { return nil }
    return value
  }

  private mutating func text(of name: String, flag: String?) -> (text: String, variable: String?)? {
    if let flag { return (flag, nil) }
    let variableName = EnvironmentName.variable(for: name)
    guard let text = variable(variableName) else { return nil }
    fromEnvironment.insert(name)
    return (text, variableName)
  }

  // MARK: Typed values

  package mutating func string(_ name: String, flag: String?, default fallback: String) -> String {
    string(name, flag: flag) ?? fallback
  }

  package mutating func string(_ name: String, flag: String?) -> String? {
    value(name, flag: flag, allowed: "any string") { $0 }
  }

  package mutating func integer(
    _ name: String, flag: String?, default fallback: Int, in range: ClosedRange<Int>
  ) -> Int {
    integer(name, flag: flag, in: range) ?? fallback
  }

  package mutating func integer(
    _ name: String, flag: String?, in range: ClosedRange<Int>
  ) -> Int? {
    value(
      name, flag: flag,
      allowed: "a whole number from \(range.lowerBound) to \(range.upperBound)"
    ) { text in
      Int(text).flatMap { range.contains($0) ? $0 : nil }
    }
  }

  /// Reads a Boolean. See ``parseBool(_:)`` for the values of its environment variable.
  package mutating func bool(_ name: String, flag: Bool?, default fallback: Bool) -> Bool {
    bool(name, flag: flag) ?? fallback
  }

  /// Reads a Boolean that has no default.
  package mutating func bool(_ name: String, flag: Bool?) -> Bool? {
    value(name, flag: flag?.description, allowed: "true or false", parse: Self.parseBool)
  }

  /// Parses `true`, `false`, `t`, `f`, `1`, `0`, `yes`, `no`, `on` or `off`, in any case.
  package static func parseBool(_ text: String) -> Bool? {
    switch text.lowercased() {
    case "true", "t", "1", "yes", "on": true
    case "false", "f", "0", "no", "off": false
    default: nil
    }
  }

  /// Reads a duration such as `1m30s`; see `Duration(text:)`.
  package mutating func duration(
    _ name: String, flag: String?, default fallback: Duration,
    in range: ClosedRange<Duration> = .zero...(.seconds(31_536_000))
  ) -> Duration {
    value(
      name, flag: flag, default: fallback,
      allowed: "a duration such as 1m30s or 500ms, "
        + "from \(range.lowerBound.text) to \(range.upperBound.text)"
    ) { text in
      Duration(text: text).flatMap { range.contains($0) ? $0 : nil }
    }
  }

  /// Reads one of the raw values of an enumeration.
  package mutating func choice<Choice>(
    _ name: String, flag: String?, default fallback: Choice
  ) -> Choice where Choice: CaseIterable & RawRepresentable, Choice.RawValue == String {
    value(
      name, flag: flag, default: fallback,
      allowed: Choice.allCases.map(\.rawValue).joined(separator: ", ")
    ) { Choice(rawValue: $0) }
  }

  /// Reads a comma-separated list of strings and trims whitespace around them.
  package mutating func list(
    _ name: String, flag: String?, default fallback: [String]
  ) -> [String] {
    list(name, flag: flag, default: fallback, of: "strings") { $0 }
  }

  /// Reads a comma-separated list. `kind` describes the entries in the plural, such as "host:port
  /// addresses", and `parse` returns `nil` for an invalid one.
  package mutating func list<Element>(
    _ name: String, flag: String?, default fallback: [Element], of kind: String,
    parse: (String) -> Element?
  ) -> [Element] {
    value(
      name, flag: flag, default: fallback,
      allowed: "\(kind), separated by commas, none empty"
    ) { text in
      var elements: [Element] = []
      for entry in text.split(separator: ",", omittingEmptySubsequences: false) {
        let trimmed = Self.trim(entry)
        guard !trimmed.isEmpty, let element = parse(trimmed) else { return nil }
        elements.append(element)
      }
      return elements
    }
  }

  package mutating func address(
    _ name: String, flag: String?, default fallback: ListenAddress
  ) -> ListenAddress {
    value(name, flag: flag, default: fallback, allowed: ListenAddress.syntax) { ListenAddress($0) }
  }

  private static func trim(_ text: Substring) -> String {
    var trimmed = text.drop(while: \.isWhitespace)
    while trimmed.last?.isWhitespace == true { trimmed.removeLast() }
    return String(trimmed)
  }

  // MARK: Secrets

  private static let maximumSecretBytes = 64 * 1024

  /// Reads a secret. It never comes from an argument, which every user of the machine can see.
  ///
  /// The sources are, in order: the file in `--<name>-file`, the variable `<NAME>`, and the file in
  /// `<NAME>_FILE`. One trailing newline is removed from a file. Errors never include the secret.
  ///
  /// - Parameters:
  ///   - name: The option's name without `-file`, such as `redis-password`.
  ///   - file: The value of `--<name>-file`.
  package mutating func secret(_ name: String, file: String?) -> Secret? {
    let variableName = EnvironmentName.variable(for: name)
    let fileVariable = variableName + "_FILE"
    if let file { return secret(inFile: file, of: name, variable: nil) }
    switch (variable(variableName), variable(fileVariable)) {
    case (let value?, nil): return Secret(value)
    case (nil, let path?): return secret(inFile: path, of: name, variable: fileVariable)
    case (nil, nil): return nil
    case (_?, _?):
      recordError(
        name + "-file", variable: fileVariable, value: nil,
        allowed: "either \(variableName) or \(fileVariable), not both")
      return nil
    }
  }

  private mutating func secret(
    inFile path: String, of name: String, variable: String?
  ) -> Secret? {
    let bytes: [UInt8]
    do {
      bytes = try SmallFile.read(path, limit: Self.maximumSecretBytes)
    } catch {
      recordError(
        name + "-file", variable: variable, value: path,
        allowed: "a file that can be read (\(error.reason))")
      return nil
    }
    guard var text = String(validating: bytes, as: UTF8.self) else {
      recordError(
        name + "-file", variable: variable, value: path, allowed: "a file with UTF-8 text")
      return nil
    }
    if text.last?.isNewline == true { text.removeLast() }
    guard !text.isEmpty else {
      recordError(
        name + "-file", variable: variable, value: path, allowed: "a file that is not empty")
      return nil
    }
    return Secret(text)
  }

  // MARK: Environment variables without an option

  /// Reads the first of several environment variables that is set.
  package mutating func parse<Value>(
    _ names: String..., allowed: String, parse: (String) -> Value?
  ) -> Value? {
    for name in names {
      guard let text = variable(name) else { continue }
      if let value = parse(text) { return value }
      rejectVariable(name, value: text, allowed: allowed)
      return nil
    }
    return nil
  }

  /// Reads `key=value,…` with percent-encoded values, as W3C baggage without properties.
  package mutating func pairs(_ names: String...) -> [(name: String, value: String)] {
    for name in names {
      guard let text = variable(name) else { continue }
      var pairs: [(String, String)] = []
      for part in text.split(separator: ",") {
        let halves = part.split(separator: "=", maxSplits: 1, omittingEmptySubsequences: false)
        let key = Self.trim(halves[0])
        guard halves.count == 2, !key.isEmpty,
          let value = PercentEncoding.decodeText(Self.trim(halves[1]).utf8)
        else {
          // The value is omitted because headers are secrets.
          rejectVariable(name, value: nil, allowed: "key=value pairs, separated by commas")
          return []
        }
        pairs.append((key, value))
      }
      return pairs
    }
    return []
  }
}
