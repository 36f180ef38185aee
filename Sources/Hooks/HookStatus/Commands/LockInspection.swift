package import Coordination
package import Core
package import PodContract
import ServiceKit

/// Implements the `status` and `release` commands for locks.
package struct LockInspection: Sendable {
  private let store: any LockStore
  private let time: any TimeSource

  /// The timeout for a whole operation.
  private static let timeout = Duration.seconds(10)

  package init(store: any LockStore, time: any TimeSource = SystemTime()) {
    self.store = store
    self.time = time
  }

  /// Reads the selected locks.
  ///
  /// - Throws: `StoreError` if the store is unavailable. An unreadable key is part of the result.
  package func status(_ selector: KeySelector) async throws -> StatusResult<LockReport> {
    let deadline = time.now + Self.timeout
    return try await .read(selector, of: store, deadline: deadline) { () throws(StoreError) in
      try await store.keys(deadline: deadline)
    } report: { key throws(StoreError) in
      try await report(key, deadline)
    }
  }

  /// Reads one lock.
  ///
  /// - Throws: `StoreError`.
  package func report(_ key: NamespacedKey) async throws -> LockReport {
    try await report(key, time.now + Self.timeout)
  }

  private func report(
    _ key: NamespacedKey, _ deadline: Duration
  ) async throws(StoreError) -> LockReport {
    LockReport(key: key, snapshot: try await store.inspect(key, deadline: deadline))
  }

  /// The result of a manual release.
  package enum Release: Sendable {
    case released(LockRecord)
    case free
    /// The lock has a different token than the one given.
    case tokenMismatch(LockRecord)
    /// Another Pod has acquired the lock since the report.
    case taken(LockRecord)
  }

  /// Releases the lock only if the holder in `report` still holds it.
  ///
  /// - Parameter token: The token that the lock must have; `nil` accepts any.
  /// - Throws: `StoreError`, or `FatalError` if the lock keeps changing.
  package func release(_ report: LockReport, token: Token?) async throws -> Release {
    let deadline = time.now + Self.timeout
    guard var record = report.snapshot.owner?.record else { return .free }
    guard token == nil || token == record.token else { return .tokenMismatch(record) }
    for _ in 0..<Self.maximumAttempts {
      let isReleased = try await store.release(
        report.key, token: record.token, podUID: record.holder?.podUID, deadline: deadline)
      if isReleased { return .released(record) }
      let latest = try await self.report(report.key, deadline)
      guard let currentRecord = latest.snapshot.owner?.record else { return .free }
      guard currentRecord.token == record.token else { return .taken(currentRecord) }
      // The holder's sidecar has just bound the lock to its Pod. Retry with its UID.
      record = currentRecord
    }
    throw FatalError("not released: \(report.key) keeps changing, try again")
  }

  private static let maximumAttempts = 3
}
