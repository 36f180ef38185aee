/// A flag or variable of the original implementation that this one does not read. Ignoring it would
/// change a deployment in silence, so it stops the program.
package struct OriginalSetting: Sendable {
  /// Every server of the original has this one.
  package static let httpKeepalive = OriginalSetting("http-keepalive", because: "it is always on")

  /// The flag without dashes. The variable is named after it.
  private let name: String
  private let replacement: String?
  private let advice: String

  /// - Parameter replacement: The option that has taken its place, without dashes.
  package init(_ name: String, use replacement: String) {
    self.name = name
    self.replacement = replacement
    advice = "use --\(replacement) or \(EnvironmentName.variable(for: replacement))"
  }

  /// - Parameter reason: Why nothing has taken its place.
  package init(_ name: String, because reason: String) {
    self.name = name
    replacement = nil
    advice = "remove it, because \(reason)"
  }

  /// Returns an error message if the setting is present.
  ///
  /// A variable is accepted if its replacement's variable includes the same value, so that one
  /// manifest can serve both implementations.
  func error(arguments: [String], environment: [String: String]) -> String? {
    let flag = "--\(name)"
    if arguments.prefix(while: { $0 != "--" }).contains(where: { $0.prefix { $0 != "=" } == flag })
    {
      return "\(flag) is a flag of the original implementation: \(advice)"
    }
    let variable = EnvironmentName.variable(for: name)
    // For a Service named redis, the kubelet sets REDIS_PORT to a tcp:// URL.
    guard let value = environment[variable], !value.isEmpty, !value.hasPrefix("tcp://"),
      replacement.flatMap({ environment[EnvironmentName.variable(for: $0)] })?.contains(value)
        != true
    else { return nil }
    return "\(variable) is a variable of the original implementation: \(advice)"
  }
}
