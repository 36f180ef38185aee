import Core
import ServiceKit

/// Reads OpenTelemetry's environment variables, and collects the errors of all of them.
struct VariableReader {
  private let environment: [String: String]
  private var errors: [UsageError] = []

  init(environment: [String: String]) { self.environment = environment }

  /// Throws if any variable was invalid.
  func finish() throws(UsageError) {
    if let error = UsageError(joining: errors) { throw error }
  }

  /// The value of a variable that is set and not empty.
  func variable(_ name: String) -> String? {
    environment[name].flatMap { $0.isEmpty ? nil : $0 }
  }

  /// Records an invalid variable. Pass `nil` for a value that may be secret.
  mutating func reject(_ name: String, value: String?, allowed: String) {
    errors.append(UsageError(variable: name, value: value, allowed: allowed))
  }

  /// Reads the first of several environment variables that is set.
  mutating func parse<Value>(
    _ names: String..., allowed: String, parse: (String) -> Value?
  ) -> Value? {
    for name in names {
      guard let text = variable(name) else { continue }
      if let value = parse(text) { return value }
      reject(name, value: text, allowed: allowed)
      return nil
    }
    return nil
  }

  /// Reads `key=value,…` with percent-encoded values, as W3C baggage without properties.
  mutating func pairs(_ names: String...) -> [(name: String, value: String)] {
    for name in names {
      guard let text = variable(name) else { continue }
      var pairs: [(String, String)] = []
      for part in text.split(separator: ",") {
        let halves = part.split(separator: "=", maxSplits: 1, omittingEmptySubsequences: false)
        let key = halves[0].trimmingWhitespace()
        guard halves.count == 2, !key.isEmpty,
          let value = PercentEncoding.decodeText(halves[1].trimmingWhitespace().utf8)
        else {
          // The value is omitted because headers are secrets.
          reject(name, value: nil, allowed: "key=value pairs, separated by commas")
          return []
        }
        pairs.append((key, value))
      }
      return pairs
    }
    return []
  }
}
