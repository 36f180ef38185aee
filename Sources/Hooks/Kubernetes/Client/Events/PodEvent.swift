/// What people see of a Pod with `kubectl describe`.
package struct PodEvent: Sendable, Hashable {
  package enum Severity: String, Sendable {
    case normal = "Normal"
    case warning = "Warning"
  }

  package let pod: PodReference
  /// One word in CamelCase, for machines.
  package let reason: String
  /// What was done, one word in CamelCase.
  package let action: String
  package let severity: Severity
  /// A sentence for people.
  package let note: String

  package init(
    _ pod: PodReference, reason: String, action: String, severity: Severity = .normal, note: String
  ) {
    self.pod = pod
    self.reason = reason
    self.action = action
    self.severity = severity
    self.note = note
  }
}

/// Who reports events.
package struct EventReporter: Sendable {
  /// Such as `example.com/controller`.
  package let controller: String
  /// Which of its processes.
  package let instance: String

  package init(controller: String, instance: String) {
    self.controller = controller
    self.instance = instance.isEmpty ? "unknown" : String(instance.prefix(128))
  }
}
