import Coordination

/// Reads a bounded number of locks or semaphores from the store for the webhook's status page.
struct StoreReader: Sendable {
  /// The maximum number of keys to read, in name order.
  private static let keyLimit = 10_000
  /// The maximum number of permit holders to list. Further holders are only counted.
  private static let holderLimit = 10_000

  let store: any KeyStore
  var cluster: @Sendable () -> ClusterSnapshot = { ClusterSnapshot() }

  /// Returns the reports in display order, and the total number of keys.
  ///
  /// - Throws: `StoreError` if the store is unavailable.
  func read(deadline: Duration) async throws -> (StatusResult, total: Int) {
    let stored = try await store.keys(deadline: deadline)
    let keys = cluster().keys(beside: stored)
    var result = try await StatusResult.read(
      Array(keys.prefix(Self.keyLimit)), .summary, from: store, deadline: deadline)
    result.reports.sort(by: KeyReport.isBefore)
    var remaining = Self.holderLimit
    let incomplete = result.reports.filter { report in
      let record = report.record
      // Skip a semaphore that exceeds the limit, but still list the smaller ones after it.
      guard record.grantCount <= remaining else { return false }
      remaining -= record.grantCount
      return record.grantCount > record.grants.count || record.waitingCount > record.waiters.count
    }
    let details = try await StatusResult.read(
      incomplete.map(\.key), .current, from: store, deadline: deadline)
    let byKey = Dictionary(details.reports.map { ($0.key, $0) }) { $1 }
    result.reports = result.reports.map { byKey[$0.key] ?? $0 }
    result.errors += details.errors
    return (result.adding(cluster()), keys.count)
  }
}
