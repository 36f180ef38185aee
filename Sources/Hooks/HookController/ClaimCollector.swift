package import PodContract

/// Releases the claims whose Pods were never created. Admission makes claims, and so implements this.
package protocol ClaimCollector: Sendable {
  /// Has ``run()`` release such claims on `key`.
  func add(_ key: NamespacedKey)

  /// Serves ``add(_:)`` until the task is cancelled.
  func run() async throws

  /// Releases such claims on all keys.
  func sweep() async throws
}
