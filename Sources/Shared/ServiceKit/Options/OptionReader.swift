import Core

/// Decides each option's value: the command line first, then the environment, then the default.
///
/// The reader checks values, notes every fault and goes on with the default, so that one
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
  private var faults: [OptionFault] = []
  /// Options whose value came from their variable.
  private var fromEnvironment: Set<String> = []

  /// - Parameter environment: the variables to look twins up in.
  package init(environment: [String: String] = ProcessEnvironment.current) {
    self.environment = environment
  }

  /// Ends the reading: throws if any option was not usable.
  package func finish() throws(UsageError) {
    if !faults.isEmpty { throw UsageError(faults: faults) }
  }

  /// Reads an option of any type.
  ///
  /// - Parameters:
  ///   - name: the option without dashes, as it is declared on the command line.
  ///   - allowed: what `parse` accepts, as a noun phrase for the message.
  ///   - parse: the value of a text, `nil` if it is not allowed.
  package mutating func value<Value>(
    _ name: String, flag: String?, default fallback: Value, allowed: @autoclosure () -> String,
    parse: (String) -> Value?
  ) -> Value {
    value(name, flag: flag, allowed: allowed(), parse: parse) ?? fallback
  }

  /// Reads an option of any type that may be missing.
  package mutating func value<Value>(
    _ name: String, flag: String?, allowed: @autoclosure () -> String, parse: (String) -> Value?
  ) -> Value? {
    guard let (text, variable) = text(of: name, flag: flag) else { return nil }
    if let value = parse(text) { return value }
    note(name, variable: variable, value: text, allowed: allowed())
    return nil
  }

  /// Notes a fault that only shows when options are seen together.
  ///
  /// - Parameter value: what was given, `nil` if it is a secret or nothing.
  package mutating func reject(_ name: String, value: String?, allowed: String) {
    let variable = fromEnvironment.contains(name) ? EnvironmentName.twin(of: name) : nil
    note(name, variable: variable, value: value, allowed: allowed)
  }

  private mutating func note(_ name: String, variable: String?, value: String?, allowed: String) {
    faults.append(
      OptionFault(option: "--" + name, variable: variable, value: value, allowed: allowed))
  }

  /// Notes a fault of a positional argument.
  ///
  /// - Parameter name: as the help writes it, in capitals.
  package mutating func rejectArgument(_ name: String, value: String?, allowed: String) {
    faults.append(OptionFault(option: name, variable: nil, value: value, allowed: allowed))
  }

  /// Notes a fault of an environment variable that is no option's twin.
  package mutating func rejectVariable(_ name: String, value: String?, allowed: String) {
    faults.append(OptionFault(option: nil, variable: name, value: value, allowed: allowed))
  }

  /// The value of an environment variable that is set and not empty.
  package func variable(_ name: String) -> String? {
    guard let value = environment[name], !value.isEmpty else { return nil }
    return value
  }

  private mutating func text(of name: String, flag: String?) -> (text: String, variable: String?)? {
    if let flag { return (flag, nil) }
    let twin = EnvironmentName.twin(of: name)
    guard let text = variable(twin) else { return nil }
    fromEnvironment.insert(name)
    return (text, twin)
  }

  // MARK: Typed values

  /// Reads any text.
  package mutating func string(_ name: String, flag: String?, default fallback: String) -> String {
    string(name, flag: flag) ?? fallback
  }

  /// Reads any text that may be missing.
  package mutating func string(_ name: String, flag: String?) -> String? {
    value(name, flag: flag, allowed: "any text") { $0 }
  }

  /// Reads a whole number.
  package mutating func integer(
    _ name: String, flag: String?, default fallback: Int, in range: ClosedRange<Int>
  ) -> Int {
    integer(name, flag: flag, in: range) ?? fallback
  }

  /// Reads a whole number that may be missing.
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

  /// Reads a switch: from the environment `true`, `false`, `1`, `0`, `yes`, `no`, `on` or `off`.
  package mutating func bool(_ name: String, flag: Bool?, default fallback: Bool) -> Bool {
    bool(name, flag: flag) ?? fallback
  }

  /// Reads a switch that decides something else when nobody has said it.
  package mutating func bool(_ name: String, flag: Bool?) -> Bool? {
    value(name, flag: flag?.description, allowed: "true or false", parse: Self.parseBool)
  }

  /// Parses `true`, `false`, `1`, `0`, `yes`, `no`, `on` or `off`, in any case.
  package static func parseBool(_ text: String) -> Bool? {
    switch text.lowercased() {
    case "true", "1", "yes", "on": true
    case "false", "0", "no", "off": false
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

  /// Reads a comma-separated list of texts, blanks around them ignored.
  package mutating func list(
    _ name: String, flag: String?, default fallback: [String]
  ) -> [String] {
    list(name, flag: flag, default: fallback, of: "texts") { $0 }
  }

  /// Reads a comma-separated list of anything.
  ///
  /// - Parameters:
  ///   - kind: what the entries are, in the plural: "host:port addresses".
  ///   - parse: the value of an entry, `nil` if it is not allowed.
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

  /// Reads where to listen.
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

  /// The largest file that is read as a secret, in bytes.
  private static let largestSecret = 64 * 1024

  /// Reads a secret: never from an argument, which every user of the machine can see.
  ///
  /// It comes from the file that the option `--<name>-file` names, else from the environment
  /// variable of `name`, else from the file that the variable with the suffix `_FILE` names. One
  /// newline at the end of a file is not part of the secret. Faults never show the secret.
  ///
  /// - Parameters:
  ///   - name: the secret's name without `-file`: `redis-password`.
  ///   - file: the value of the option `--<name>-file`.
  package mutating func secret(_ name: String, file: String?) -> Secret? {
    let variableName = EnvironmentName.twin(of: name)
    let fileVariable = variableName + "_FILE"
    if let file { return secret(inFile: file, of: name, variable: nil) }
    switch (variable(variableName), variable(fileVariable)) {
    case (let value?, nil): return Secret(value)
    case (nil, let path?): return secret(inFile: path, of: name, variable: fileVariable)
    case (nil, nil): return nil
    case (_?, _?):
      note(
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
      bytes = try SmallFile.read(path, limit: Self.largestSecret)
    } catch {
      note(
        name + "-file", variable: variable, value: path,
        allowed: "a file that can be read (\(error.reason))")
      return nil
    }
    guard var text = String(validating: bytes, as: UTF8.self) else {
      note(name + "-file", variable: variable, value: path, allowed: "a file with UTF-8 text")
      return nil
    }
    if text.last?.isNewline == true { text.removeLast() }
    guard !text.isEmpty else {
      note(name + "-file", variable: variable, value: path, allowed: "a file that is not empty")
      return nil
    }
    return Secret(text)
  }

  // MARK: Environment variables without an option

  /// Reads the first of some environment variables that is set.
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
          // Not the value: headers are secrets.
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
