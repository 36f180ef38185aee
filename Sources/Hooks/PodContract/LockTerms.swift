/// The terms of the lock that a sidecar holds.
package struct LockTerms: Sendable, Hashable {
  /// The values of the `expiration` annotation, in seconds.
  package static let expirationRange = 1...31_536_000
  /// The values of the `outage-tolerance` annotation, in seconds.
  package static let toleranceRange = 0...3600

  /// The time from the last renewal until the lock expires.
  package var expirationSeconds: Int
  /// The time from the last write until a Lease with a witness expires. With 0, it has none.
  package var toleranceSeconds: Int

  package init(expirationSeconds: Int = 60, toleranceSeconds: Int = 0) {
    self.expirationSeconds = expirationSeconds
    self.toleranceSeconds = toleranceSeconds
  }
}
