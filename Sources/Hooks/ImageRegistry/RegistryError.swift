/// Why an image could not be read. It contains no credentials and no response bodies.
package struct RegistryError: Error, CustomStringConvertible {
  /// The class of failure. The raw value suits a metric label.
  package enum Kind: String, Sendable, CaseIterable {
    /// The reference, the image or a response is invalid or not supported.
    case invalid
    /// The SSRF guard refused a connection.
    case blocked
    /// Credentials are missing or were rejected (401 or 403).
    case denied
    /// The registry has no such image (404).
    case notFound = "not_found"
    /// The registry is unreachable, fails, or applies a rate limit.
    case unavailable
    /// The look-up did not start or finish in time.
    case timeout
  }

  package let kind: Kind
  package let description: String
  /// Whether the same look-up may succeed later, although nobody has changed a setting or an image.
  package let isTemporary: Bool

  /// Whether the registry has said nothing about the image.
  package var isOutage: Bool { kind == .unavailable || kind == .timeout }

  init(_ kind: Kind, _ description: String, isTemporary: Bool = false) {
    self.isTemporary = isTemporary || kind == .timeout
    self.kind = kind
    self.description = description
  }

  /// Converts any error of a look-up.
  init(_ error: any Error) {
    self =
      error as? RegistryError
      ?? Self(.unavailable, "the registry did not respond in time", isTemporary: true)
  }
}
