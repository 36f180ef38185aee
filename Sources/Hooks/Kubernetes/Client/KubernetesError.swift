/// Why the API server did not do what it was asked for.
package struct KubernetesError: Error, Sendable, CustomStringConvertible {
  package enum Kind: Sendable, Hashable {
    /// The settings cannot work: trying again does not help until somebody changes them.
    case configuration
    /// No answer, or not all of it in time.
    case unreachable
    /// The credentials are not known (401), or may not do this (403).
    case forbidden
    /// There is no such object (404).
    case notFound
    /// The object is not the one that was meant (409).
    case conflict
    /// What was asked for is too old to be known still (410).
    case expired
    /// Too many requests (429).
    case busy
    /// Any other answer that is no success.
    case refused(status: Int)
    /// An answer that is not what it should be.
    case malformed
    /// An answer with more bytes than are read.
    case tooLarge
    /// The caller gave up.
    case cancelled
  }

  package let kind: Kind
  /// Without anything that proves who asks.
  package let message: String

  package init(_ kind: Kind, _ message: String) {
    self.kind = kind
    self.message = message
  }

  package var description: String { message }
}
