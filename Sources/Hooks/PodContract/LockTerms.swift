/// The terms of the lock that a sidecar holds.
package struct LockTerms: Sendable, Hashable {
  /// The values of the `expiration` annotation, in seconds.
  package static let expirationRange = 1...31_536_000

  /// The time from the last renewal until the lock expires.
  package var expirationSeconds: Int

  package init(expirationSeconds: Int = 60) {
    self.expirationSeconds = expirationSeconds
  }
}
