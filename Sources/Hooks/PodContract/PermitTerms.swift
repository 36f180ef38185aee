/// The size and times of the semaphore in which a sidecar holds a permit.
package struct PermitTerms: Sendable, Hashable {
  /// The values of the `length` annotation.
  package static let lengthRange = 1...100_000
  /// The values of the `expiration` annotation, in seconds.
  package static let expirationRange = 1...3600
  /// The `expiration` of a Pod without that annotation, in seconds.
  package static let defaultExpiration = 10

  /// The number of permits according to this Pod's annotation.
  package var length: Int
  /// The `expiration` annotation: the TTL of the lock that protects the queue of free permits, in
  /// case its holder crashes.
  package var lockSeconds: Int
  /// How often the holder renews its permit.
  package var heartbeatIntervalSeconds: Int
  /// How long a permit lasts without a renewal.
  package var staleThresholdSeconds: Int

  package init(
    length: Int = 1, lockSeconds: Int = 60, heartbeatIntervalSeconds: Int = 30,
    staleThresholdSeconds: Int = 120
  ) {
    self.length = length
    self.lockSeconds = lockSeconds
    self.heartbeatIntervalSeconds = heartbeatIntervalSeconds
    self.staleThresholdSeconds = staleThresholdSeconds
  }
}
