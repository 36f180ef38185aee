package import Coordination
import PodContract

/// The reports for several locks or semaphores in the store, and the errors for keys that could not
/// be read.
package struct StatusResult<Report: Sendable>: Sendable {
  package var reports: [Report] = []
  /// One error for each key that exists but is unreadable.
  package var errors: [StoreError] = []
  /// Why the waiters lack the queue's entries, if they do.
  var queueFailure: String?

  package init(_ reports: [Report] = []) { self.reports = reports }

  /// Reads a report for each selected key.
  ///
  /// - Parameter keys: Lists all keys in the store.
  static func read(
    _ selector: KeySelector, of store: any CoordinationStore, deadline: Duration,
    keys: () async throws(StoreError) -> [NamespacedKey],
    report: @escaping @Sendable (NamespacedKey) async throws(StoreError) -> Report
  ) async throws -> StatusResult {
    if case .one(let key) = selector { return StatusResult([try await report(key)]) }
    return try await gather(
      try await keys().filter(selector.contains)[...], from: store, deadline: deadline, report)
  }

  /// Kept low, because the webhook's admissions share the same connections.
  private static var concurrencyLimit: Int { 8 }

  /// Reads a report for each element concurrently, preserving their order.
  ///
  /// An unreadable key is added to `errors`. A failure of the store itself is thrown.
  static func gather<Element: Sendable>(
    _ elements: ArraySlice<Element>, from store: any CoordinationStore, deadline: Duration,
    _ report: @escaping @Sendable (Element) async throws(StoreError) -> Report
  ) async throws -> StatusResult {
    try await withThrowingTaskGroup(of: (Int, Result<Report, StoreError>).self) { group in
      var results = [Result<Report, StoreError>?](repeating: nil, count: elements.count)
      for (index, element) in elements.enumerated() {
        if index >= concurrencyLimit, let (done, result) = try await group.next() {
          results[done] = result
        }
        group.addTask {
          let result = try await store.isolatingKeyFailure(deadline: deadline) {
            () throws(StoreError) in
            try await report(element)
          }
          return (index, result)
        }
      }
      for try await (done, result) in group { results[done] = result }
      return results.reduce(into: StatusResult()) { total, result in
        if let result { total.add(result) }
      }
    }
  }

  private mutating func add(_ result: Result<Report, StoreError>) {
    switch result {
    case .success(let report): reports.append(report)
    case .failure(let error): errors.append(error)
    }
  }
}

extension StatusResult where Report: StatusReport {
  /// Returns the reports with the entries of `queue` among their waiters.
  func adding(_ queue: QueueSnapshot) -> StatusResult {
    var result = self
    for (index, report) in reports.enumerated() {
      result.reports[index].waiters = queue[report.key].waiters(
        for: report.key, after: report.waiters, holders: report.holders)
    }
    return result
  }
}
