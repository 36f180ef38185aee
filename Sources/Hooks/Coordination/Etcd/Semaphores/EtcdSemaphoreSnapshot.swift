import EtcdClient

/// The settings and permit counts of a semaphore in etcd at one revision. A permit is free, or in
/// flight while a Pod holds it.
struct EtcdSemaphoreSnapshot: Sendable {
  let stored: VersionedSemaphoreRecord
  let free: Int
  let inFlight: Int
  let waiting: Int
  /// The in-flight permit that was taken first.
  let oldest: EtcdKeyValue?

  /// The reads that make up a snapshot. They are cheap: etcd counts keys in its in-memory index,
  /// and the oldest permit has the lowest key.
  static func reads(_ keys: EtcdSemaphoreKeys) -> [EtcdTransaction.Operation] {
    [
      .get(keys.record), .range(EtcdRange(.prefix(keys.queue), countOnly: true)),
      .range(EtcdRange(.prefix(keys.inFlight), countOnly: true)),
      .range(EtcdRange(.prefix(keys.inFlight), limit: 1)),
      .range(EtcdRange(.prefix(keys.waitQueue), countOnly: true)),
    ]
  }

  init(_ result: EtcdTransactionResult) {
    stored = VersionedSemaphoreRecord(result.keyValues(at: 0).first)
    free = result.range(at: 1)?.count ?? 0
    inFlight = result.range(at: 2)?.count ?? 0
    oldest = result.keyValues(at: 3).first
    waiting = result.range(at: 4)?.count ?? 0
  }
}
