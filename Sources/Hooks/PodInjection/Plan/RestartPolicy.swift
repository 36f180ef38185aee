package import JSON

/// Says whether the kubelet starts a container again, by its `restartPolicyRules`, its own `restartPolicy`, and
/// its Pod's (https://kubernetes.io/docs/concepts/workloads/pods/pod-lifecycle/#container-restart-rules).
package struct RestartPolicy: Sendable {
  private struct Rule {
    /// Whether the action is `RestartAllContainers`.
    let restartsPod: Bool
    /// Whether the operator is `NotIn`.
    let isNegated: Bool
    let exitCodes: [Int]

    func matches(_ exitCode: Int) -> Bool { exitCodes.contains(exitCode) != isNegated }
  }

  /// The value of `restartPolicy`, which applies if no rule matches.
  private let fallback: String
  private let rules: [Rule]

  /// - Parameters:
  ///   - container: The container's spec.
  ///   - podPolicy: The Pod's `restartPolicy`.
  /// - Throws: `JSONError` if a field that it reads appears twice.
  package init(of container: JSONNode?, podPolicy: String) throws(JSONError) {
    fallback = try container?.field("restartPolicy")?.string ?? podPolicy
    var rules: [Rule] = []
    for rule in try container?.field("restartPolicyRules")?.elements ?? [] {
      let codes = try rule.field("exitCodes")
      rules.append(
        Rule(
          restartsPod: try rule.field("action")?.string == "RestartAllContainers",
          isNegated: try codes?.field("operator")?.string == "NotIn",
          exitCodes: try codes?.field("values")?.elements.compactMap(\.integer) ?? []))
    }
    self.rules = rules
  }

  /// Whether a Pod runs until it is deleted, because it or one of its guarded regular containers restarts after a
  /// success.
  package static func neverEnds(podPolicy: String, guarded: [RestartPolicy]) -> Bool {
    podPolicy == "Always" || guarded.contains { $0.restarts(after: 0) }
  }

  /// Whether no exit code restarts the container.
  package var isNever: Bool { fallback == "Never" && rules.isEmpty }

  /// Whether the container starts again after it has exited with this code.
  package func restarts(after exitCode: Int) -> Bool {
    if rules.contains(where: { $0.matches(exitCode) }) { return true }
    return fallback == "OnFailure" ? exitCode != 0 : fallback != "Never"
  }

  /// Whether the container's exit restarts all containers of its Pod, also those that have ended.
  ///
  /// - Parameter exitCode: Nil for a container that has yet to exit, and so can have any.
  package func restartsPod(after exitCode: Int?) -> Bool {
    guard let exitCode else { return rules.contains(where: \.restartsPod) }
    return rules.first { $0.matches(exitCode) }?.restartsPod == true
  }
}
