/// An error of the simulated cluster. A refused Pod is a ``PodRefusal`` instead.
package struct LocalKubeletError: Error, Sendable, CustomStringConvertible {
  package enum Kind: Sendable, Hashable {
    /// The manifest is invalid or unsupported.
    case manifest
    /// The webhook's response was missing or invalid.
    case webhook
    /// The sidecar's response was missing or invalid.
    case sidecar
  }

  package let kind: Kind
  package let message: String

  package init(_ kind: Kind, _ message: String) {
    self.kind = kind
    self.message = message
  }

  package var description: String { message }
}

/// An admission refusal, as kubectl would show it.
package struct PodRefusal: Error, Sendable, Hashable, CustomStringConvertible {
  /// 403 for a decision, 500 for a failure.
  package let code: Int
  package let message: String

  package var description: String { message }
}
