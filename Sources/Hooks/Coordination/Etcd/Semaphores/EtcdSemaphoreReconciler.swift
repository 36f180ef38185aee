import Core
import EtcdClient
import Logging

/// Keeps each semaphore in etcd at its requested length (number of permits).
///
/// It adds or deletes placeholders, the keys that make up the queue of free permits, and updates
/// the record, the key with the semaphore's length and counters.
struct EtcdSemaphoreReconciler: Sendable {
  /// How long a record and its queue outlive their last use.
  ///
  /// Losing them is harmless. The next reconciliation rebuilds the queue from `length − in flight`,
  /// and the cumulative counters restart.
  private static let recordTTL = Duration.seconds(86_400)
  private static let renewalInterval = Duration.seconds(3600)

  private let etcd: EtcdBackend
  /// When the lease of each record was last renewed.
  private let renewedAt = EtcdKeyCache<Duration>()

  init(_ etcd: EtcdBackend) { self.etcd = etcd }

  /// Fills or trims the queue until the semaphore has `length` permits.
  ///
  /// Each step leaves the queue and the record consistent, so a later call can continue after a
  /// timeout or a crash.
  func reconcile(
    _ keys: EtcdSemaphoreKeys, length: Int, deadline: Duration
  ) async throws(EtcdError) -> SemaphoreCounts {
    let reader = EtcdSemaphoreReader(etcd: etcd, keys: keys)
    var hasWrittenLength = false
    while true {
      let snapshot = try await reader.snapshot(deadline: deadline)
      let stored = snapshot.stored
      // Another caller has written a different length since, and the last one wins.
      let isSuperseded = hasWrittenLength && stored.record?.length != length
      guard !isSuperseded,
        let change = EtcdSemaphoreRecord.change(
          of: stored.record, free: snapshot.free, inFlight: snapshot.inFlight, length: length,
          step: EtcdSemaphoreRecord.step(keyLength: keys.newPlaceholder().count))
      else {
        await renewRecord(keys, lease: stored.lease, deadline: deadline)
        return try await reader.counts(snapshot, deadline: deadline)
      }
      if try await apply(change, keys, stored, deadline: deadline) { hasWrittenLength = true }
    }
  }

  /// Returns false if the record changed concurrently.
  private func apply(
    _ change: EtcdSemaphoreRecord.Change, _ keys: EtcdSemaphoreKeys,
    _ stored: VersionedSemaphoreRecord,
    deadline: Duration
  ) async throws(EtcdError) -> Bool {
    var newLease: EtcdLease?
    if stored.lease == nil {
      newLease = try await etcd.grantLease(ttl: Self.recordTTL, deadline: deadline).id
    }
    let lease = stored.lease ?? newLease
    var operations = (0..<change.filled).map { _ in keys.putPlaceholder(lease: lease) }
    if change.trimmed > 0 {
      let excess = EtcdRange(.prefix(keys.queue), limit: change.trimmed, keysOnly: true)
      for placeholder in try await etcd.range(excess, deadline: deadline).keyValues {
        operations.append(.delete(.key(placeholder.key)))
      }
    }
    do throws(EtcdError) {
      let result = try await etcd.transact(
        if: [stored.unchanged(keys.record)],
        then: [.put(keys.record, change.record.value, lease: lease)] + Self.batches(operations),
        deadline: deadline)
      if !result.succeeded, !result.mayHaveRunBefore { etcd.revokeInBackground(newLease) }
      return result.succeeded
    } catch {
      if !error.mayHaveRun { etcd.revokeInBackground(newLease) }
      // The record and the queue have just expired.
      if error.kind == .leaseNotFound, newLease == nil { return false }
      throw error
    }
  }

  /// Nests operations in transactions of 100. By default etcd allows 128 operations in each
  /// transaction, minus those of the enclosing one.
  private static func batches(
    _ operations: [EtcdTransaction.Operation]
  ) -> [EtcdTransaction.Operation] {
    stride(from: 0, to: operations.count, by: 100).map {
      .transaction(EtcdTransaction(then: Array(operations[$0...].prefix(100))))
    }
  }

  /// Renews a semaphore's record and queue on the first call and then hourly. The next call
  /// retries a failure.
  ///
  /// They share one lease, so they expire together and every user of the key renews them. With a
  /// lease per process, an exiting process would take its placeholders with it, and they would be
  /// counted as reclaimed.
  ///
  /// - Parameter lease: The record's lease, or nil to look it up.
  func renewRecord(_ keys: EtcdSemaphoreKeys, lease: EtcdLease?, deadline: Duration) async {
    let now = etcd.time.now
    let isDue = renewedAt.update(keys.record) { last in
      if let last, now - last < Self.renewalInterval { return false }
      last = now
      return true
    }
    guard isDue else { return }
    do throws(EtcdError) {
      var lease = lease
      if lease == nil {
        let record = EtcdRange(.key(keys.record), keysOnly: true)
        lease = try await etcd.range(record, deadline: deadline).keyValues.first?.lease
      }
      if let lease { _ = try await etcd.keepAlive(lease, deadline: deadline) }
    } catch {
      renewedAt[keys.record] = nil
      etcd.logger.info("semaphore record could not be renewed", metadata: ["reason": "\(error)"])
    }
  }
}
