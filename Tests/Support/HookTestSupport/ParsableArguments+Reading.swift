import ArgumentParser
import ServiceKit

/// The variables that the downward API gives a sidecar.
let podEnvironment = ["POD_UID": "uid-0", "POD_NAME": "app-0", "NODE_NAME": "node-1"]

extension ParsableArguments {
  /// Parses valid options in a Pod that also has the variables of `environment`.
  static func read(_ arguments: [String], _ environment: [String: String] = [:]) throws -> Self {
    try parse(arguments, environment: podEnvironment.merging(environment) { $1 })
  }

  /// The errors that `read` throws.
  static func faults(
    _ arguments: [String], _ environment: [String: String] = [:]
  ) throws -> [OptionError] {
    do {
      _ = try read(arguments, environment)
      return []
    } catch let usage as UsageError {
      return usage.errors
    }
  }
}
