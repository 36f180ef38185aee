import Coordination

/// Reads a bounded number of locks or semaphores from the store for the webhook's status page.
struct StoreReader<Report: KeyReport>: Sendable {
  /// Returns the reports in display order, and the total number of keys.
  let read: @Sendable (_ deadline: Duration) async throws -> (StatusResult<Report>, total: Int)
  /// Returns the number of keys, without reading them.
  let count: @Sendable (_ deadline: Duration) async throws -> Int

  /// Returns a reader that also lists the entries of a queue as waiters.
  func adding(_ queue: @escaping @Sendable () -> QueueSnapshot) -> Self {
    Self(
      read: { deadline in
        let (result, total) = try await read(deadline)
        return (result.adding(queue()), total)
      }, count: count)
  }
}

/// The maximum number of keys to read, in name order.
private let keyLimit = 10_000
/// The maximum number of permit holders to list. Further holders are only counted.
private let holderLimit = 10_000

extension StoreReader<LockReport> {
  static func locks(_ store: any LockStore) -> Self {
    Self { deadline in
      let keys = try await store.keys(deadline: deadline)
      var result = try await StatusResult<Report>.gather(
        keys.prefix(keyLimit), from: store, deadline: deadline
      ) { key throws(StoreError) in
        LockReport(key: key, snapshot: try await store.inspect(key, deadline: deadline))
      }
      result.reports.sort(by: LockReport.isBefore)
      return (result, keys.count)
    } count: { deadline in
      try await store.keys(deadline: deadline).count
    }
  }
}

extension StoreReader<SemaphoreReport> {
  static func semaphores(_ store: any SemaphoreStore) -> Self {
    Self { deadline in
      let keys = try await store.keys(deadline: deadline)
      var counted = try await StatusResult<Report>.gather(
        keys.prefix(keyLimit), from: store, deadline: deadline
      ) { key throws(StoreError) in
        let counts = try await store.counts(key, deadline: deadline)
        return SemaphoreReport(key: key, counts: counts, permits: counts.oldest.map { [$0] } ?? [])
      }
      counted.reports.sort(by: SemaphoreReport.isBefore)
      var remaining = holderLimit
      let planned = counted.reports.map { report in
        // Skip a semaphore that exceeds the limit, but still list the smaller ones after it.
        let listsHolders = report.counts.inFlight <= remaining
        if listsHolders { remaining -= report.counts.inFlight }
        return (report: report, listsHolders: listsHolders)
      }
      var result = try await StatusResult<Report>.gather(
        planned[...], from: store, deadline: deadline
      ) { plan throws(StoreError) in
        let key = plan.report.key
        let counts = plan.report.counts
        guard plan.listsHolders else { return plan.report }
        return SemaphoreReport(
          key: key, counts: counts, permits: try await store.permits(key, deadline: deadline),
          waiters: counts.waiting == 0 ? [] : try await store.waiters(key, deadline: deadline))
      }
      result.errors += counted.errors
      return (result, keys.count)
    } count: { deadline in
      try await store.keys(deadline: deadline).count
    }
  }
}
