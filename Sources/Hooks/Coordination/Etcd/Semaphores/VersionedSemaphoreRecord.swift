import EtcdClient

/// A semaphore's record with the revision and lease that are needed to update it.
struct VersionedSemaphoreRecord: Sendable {
  let record: EtcdSemaphoreRecord?
  /// The record's modification revision, or 0 if there is no record.
  let revision: Int64
  /// The lease of the record and of all free permits.
  let lease: EtcdLease?

  init(_ keyValue: EtcdKeyValue?) {
    record = keyValue.flatMap { EtcdSemaphoreRecord($0.value) }
    revision = keyValue?.modRevision ?? 0
    lease = keyValue?.lease
  }

  /// The condition that the record has not changed since it was read.
  func unchanged(_ name: String) -> EtcdCompare {
    EtcdCompare(.key(name), .equal, .modRevision(revision))
  }
}
