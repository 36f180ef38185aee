import Coordination

/// Reads all keys of a store for the operator's view, within bounds.
struct StoreReading<Report: KeyReport>: Sendable {
  /// - Returns: the reports, those that matter first, and how many keys there are.
  let read: @Sendable (_ deadline: Duration) async throws -> (StatusAnswer<Report>, total: Int)
}

/// Of more keys, the first by name are looked at.
private let keyLimit = 10_000
/// More holders of permits than that are counted, but not named.
private let holderLimit = 10_000

extension StoreReading<LockReport> {
  static func locks(_ store: any LockStore) -> Self {
    Self { deadline in
      let keys = try await store.keys(deadline: deadline)
      var answer = try await StatusAnswer<Report>.gather(
        keys.prefix(keyLimit), from: store, deadline: deadline
      ) {
        key throws(StoreError) in
        LockReport(
          key: key, snapshot: try await store.inspect(key, podUID: nil, deadline: deadline))
      }
      answer.reports.sort(by: LockReport.isBefore)
      return (answer, keys.count)
    }
  }
}

extension StoreReading<SemaphoreReport> {
  static func semaphores(_ store: any SemaphoreStore) -> Self {
    Self { deadline in
      let keys = try await store.keys(deadline: deadline)
      var counted = try await StatusAnswer<Report>.gather(
        keys.prefix(keyLimit), from: store, deadline: deadline
      ) {
        key throws(StoreError) in
        let counts = try await store.counts(key, deadline: deadline)
        return SemaphoreReport(key: key, counts: counts, permits: counts.oldest.map { [$0] } ?? [])
      }
      counted.reports.sort(by: SemaphoreReport.isBefore)
      var left = holderLimit
      let wanted = counted.reports.map { report in
        // One that does not fit must not hide the names of those behind it.
        let isNamed = report.counts.inFlight <= left
        if isNamed { left -= report.counts.inFlight }
        return (report: report, isNamed: isNamed)
      }
      var answer = try await StatusAnswer<Report>.gather(
        wanted[...], from: store, deadline: deadline
      ) {
        known throws(StoreError) in
        let (key, counts) = (known.report.key, known.report.counts)
        guard known.isNamed else { return known.report }
        return SemaphoreReport(
          key: key, counts: counts, permits: try await store.permits(key, deadline: deadline),
          line: counts.waiting == 0 ? [] : try await store.line(key, deadline: deadline))
      }
      answer.faults += counted.faults
      return (answer, keys.count)
    }
  }
}
