package import Coordination
package import PodContract

/// The reports for several locks or semaphores in the store, and the errors for keys that could not
/// be read.
package struct StatusResult: Sendable {
  /// Kept low, because the webhook's admissions share the same connections.
  private static let concurrencyLimit = 8

  package let resource: ResourceKind
  package var reports: [KeyReport]
  /// One error for each key that exists but is unreadable.
  package var errors: [StoreError] = []
  /// Why the waiters lack the queue's entries, if they do.
  package var queueFailure: String?

  package init(_ resource: ResourceKind, _ reports: [KeyReport] = []) {
    self.resource = resource
    self.reports = reports
  }

  /// What is printed in place of an empty table.
  package var emptyMessage: String {
    resource == .lock ? "No locks are held." : "There are no semaphores."
  }

  /// Reads keys concurrently, preserving their order. An unreadable key is added to `errors`.
  ///
  /// - Throws: `StoreError` if the store itself fails.
  package static func read(
    _ keys: [NamespacedKey], _ scope: KeyRecord.Scope, from store: any KeyStore, deadline: Duration
  ) async throws -> StatusResult {
    try await withThrowingTaskGroup(of: (Int, Result<KeyRecord, StoreError>).self) { group in
      var records = [Result<KeyRecord, StoreError>?](repeating: nil, count: keys.count)
      for (index, key) in keys.enumerated() {
        if index >= concurrencyLimit, let (done, record) = try await group.next() {
          records[done] = record
        }
        group.addTask {
          let record = try await store.backend.isolatingKeyFailure(deadline: deadline) {
            () throws(StoreError) in try await store.read(key, scope, deadline: deadline)
          }
          return (index, record)
        }
      }
      for try await (done, record) in group { records[done] = record }
      var result = StatusResult(store.resource)
      for case (let key, let record?) in zip(keys, records) {
        switch record {
        case .success(let record): result.reports.append(KeyReport(key: key, record: record))
        case .failure(let error): result.errors.append(error)
        }
      }
      return result
    }
  }

  /// Returns the reports with the queue's entries among their waiters, and with the leader's reports. The keys
  /// that are down come first.
  package func adding(_ cluster: ClusterSnapshot) -> StatusResult {
    var result = self
    for (index, report) in reports.enumerated() {
      result.reports[index].waiters = cluster.queue[report.key].waiters(
        for: report.key, after: report.waiters, holders: report.record.holders)
      result.reports[index].statuses = cluster.statuses(of: report.key)
    }
    result.reports = result.reports.filter(\.isDown) + result.reports.filter { !$0.isDown }
    return result
  }
}
