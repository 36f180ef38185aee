/// A Kubernetes Event about a Pod or its Job, as `kubectl describe` shows it.
package struct PodEvent: Sendable, Hashable {
  /// The Event's `type`.
  package enum Severity: String, Sendable {
    case normal = "Normal"
    case warning = "Warning"
  }

  package let pod: ObjectReference
  /// The kind of the object that `pod` names.
  package let kind: BuiltInKind
  /// A machine-readable reason in UpperCamelCase.
  package let reason: String
  /// The action that was taken, in UpperCamelCase.
  package let action: String
  package let severity: Severity
  /// The human-readable message.
  package let note: String

  /// Creates an Event. The recorder truncates `note` to 1,024 bytes.
  package init(
    _ pod: ObjectReference, kind: BuiltInKind = .pod, reason: String, action: String,
    severity: Severity = .normal, note: String
  ) {
    self.kind = kind
    self.pod = pod
    self.reason = reason
    self.action = action
    self.severity = severity
    self.note = note
  }
}
