package import Coordination
package import Core
package import PodContract
import ServiceKit

/// Implements the `status` and `release` commands for semaphores.
package struct SemaphoreInspection: Sendable {
  private let store: any SemaphoreStore
  private let time: any TimeSource

  /// The timeout for a whole operation.
  private static let timeout = Duration.seconds(10)

  package init(store: any SemaphoreStore, time: any TimeSource = SystemTime()) {
    self.store = store
    self.time = time
  }

  /// Reads the selected semaphores.
  ///
  /// - Throws: `StoreError` if the store is unavailable. An unreadable key is part of the result.
  package func status(_ selector: KeySelector) async throws -> StatusResult<SemaphoreReport> {
    let deadline = time.now + Self.timeout
    return try await .read(selector, of: store, deadline: deadline) { () throws(StoreError) in
      try await store.keys(deadline: deadline)
    } report: { key throws(StoreError) in
      try await report(key, deadline)
    }
  }

  private func report(
    _ key: NamespacedKey, _ deadline: Duration
  ) async throws(StoreError) -> SemaphoreReport {
    let permits = try await store.permits(key, deadline: deadline)
    return SemaphoreReport(
      key: key, counts: try await store.counts(key, deadline: deadline), permits: permits,
      waiters: try await store.waiters(key, deadline: deadline))
  }

  /// Returns a permit to the queue.
  ///
  /// - Returns: The permit, or `nil` if no Pod holds it.
  /// - Throws: `StoreError`, or `FatalError` if the permit keeps changing.
  package func release(_ key: NamespacedKey, token: Token) async throws -> Permit? {
    let deadline = time.now + Self.timeout
    for _ in 0..<Self.maximumAttempts {
      guard let permit = try await store.permit(key, token: token, deadline: deadline) else {
        return nil
      }
      let isReleased = try await store.release(
        key, token: token, podUID: permit.holder?.podUID, deadline: deadline)
      if isReleased { return permit }
      // The holder's sidecar has just bound the permit to its Pod. Retry with its UID.
    }
    throw FatalError("not released: \(key) keeps changing, try again")
  }

  private static let maximumAttempts = 3

  /// Returns all permits of the named Pod to the queue.
  ///
  /// - Parameter pod: The name that `status` shows.
  /// - Returns: The permits that were released.
  /// - Throws: `StoreError`, or `FatalError` if a permit keeps changing.
  package func release(_ key: NamespacedKey, pod: String) async throws -> [Permit] {
    let permits = try await store.permits(key, deadline: time.now + Self.timeout)
    var releases: [Permit] = []
    for permit in permits where permit.holder?.displayName == pod {
      if let released = try await release(key, token: permit.token) { releases.append(released) }
    }
    return releases
  }
}
