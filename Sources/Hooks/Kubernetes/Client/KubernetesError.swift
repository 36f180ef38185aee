/// A failed request to the Kubernetes API server.
package struct KubernetesError: Error, Sendable, CustomStringConvertible {
  /// Why the request failed.
  package enum Kind: Sendable, Hashable {
    /// The configuration is invalid. Retrying will not help until it is changed.
    case configuration
    /// The connection failed or the response timed out.
    case unreachable
    /// The client is not authenticated (401) or not authorized (403).
    case forbidden
    /// There is no such object (404).
    case notFound
    /// A precondition failed (409).
    case conflict
    /// The resource version is too old (410).
    case expired
    /// Too many requests (429).
    case tooManyRequests
    /// Any other error status.
    case unexpectedStatus(Int)
    /// The response is invalid.
    case malformed
    /// The response exceeds the size limit.
    case tooLarge
    /// The task was cancelled.
    case cancelled
  }

  package let kind: Kind
  /// A message that contains no credentials.
  package let message: String

  package init(_ kind: Kind, _ message: String) {
    self.kind = kind
    self.message = message
  }

  /// Whether the API server has rejected this request, whereas it may accept others.
  package var isRefusal: Bool {
    switch kind {
    case .unexpectedStatus(let status): !(502...504).contains(status)
    default: kind == .forbidden
    }
  }

  package var description: String { message }
}
