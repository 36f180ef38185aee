import EtcdClient
import PodContract

/// The read-only operations on one semaphore in etcd.
struct EtcdSemaphoreReader: Sendable {
  /// The maximum number of concurrent lease lookups.
  private static let concurrency = 32

  let etcd: EtcdBackend
  let keys: EtcdSemaphoreKeys

  func snapshot(deadline: Duration) async throws(EtcdError) -> EtcdSemaphoreSnapshot {
    let reads = EtcdSemaphoreSnapshot.reads(keys)
    return EtcdSemaphoreSnapshot(try await etcd.transact(then: reads, deadline: deadline))
  }

  /// Converts a snapshot to counts. The oldest permit's heartbeat age takes one more request.
  func counts(
    _ snapshot: EtcdSemaphoreSnapshot, deadline: Duration
  ) async throws(EtcdError) -> SemaphoreCounts {
    var oldest: Permit?
    if let entry = snapshot.oldest {
      let age = try await heartbeatAge(of: entry.lease, deadline: deadline)
      oldest = permit(entry, age: age ?? .zero)
    }
    let record = snapshot.stored.record
    return SemaphoreCounts(
      length: record?.length, free: snapshot.free, inFlight: snapshot.inFlight, stale: 0,
      waiting: snapshot.waiting, oldest: oldest,
      reclaimed: record?.reclaimed ?? 0, lost: record?.lost ?? 0,
      overLength: .milliseconds(record?.overLengthMilliseconds ?? 0))
  }

  func permit(_ token: Token, deadline: Duration) async throws(EtcdError) -> Permit? {
    guard let entry = try await etcd.get(keys.permit(token), deadline: deadline) else { return nil }
    let age = try await heartbeatAge(of: entry.lease, deadline: deadline)
    return age.map { permit(entry, age: $0) }
  }

  /// Returns the in-flight permits, oldest heartbeat first.
  func permits(deadline: Duration) async throws(EtcdError) -> [Permit] {
    var entries: [EtcdKeyValue] = []
    try await etcd.scan(keys.inFlight, keysOnly: false, deadline: deadline) { entries.append($0) }
    let ages = try await heartbeatAges(of: Set(entries.compactMap(\.lease)), deadline: deadline)
    let live = entries.compactMap { entry in
      (entry.lease.map { ages[$0] } ?? .zero).map { (entry: entry, age: $0) }
    }
    return live.sorted { ($1.age, $0.entry.createRevision) < ($0.age, $1.entry.createRevision) }
      .map { permit($0.entry, age: $0.age) }
  }

  private func permit(_ entry: EtcdKeyValue, age: Duration) -> Permit {
    Permit(token: keys.token(of: entry.key), holder: entry.holder, heartbeatAge: age)
  }

  /// Returns the time since a lease was granted or renewed, or nil if it has expired.
  ///
  /// etcd reports whole seconds, so the age is rounded down. A new leader resets every lease's TTL.
  private func heartbeatAge(
    of lease: EtcdLease?, deadline: Duration
  ) async throws(EtcdError) -> Duration? {
    // Another client may have written the key without a lease.
    guard let lease else { return .zero }
    let state = try await etcd.timeToLive(of: lease, deadline: deadline)
    return state.timeLeft.map { max(.zero, state.grantedTTL - $0 - .seconds(1)) }
  }

  /// Expired leases are omitted.
  private func heartbeatAges(
    of leases: Set<EtcdLease>, deadline: Duration
  ) async throws(EtcdError) -> [EtcdLease: Duration] {
    do {
      return try await withThrowingTaskGroup(of: (EtcdLease, Duration?).self) { group in
        var ages: [EtcdLease: Duration] = [:]
        for (index, lease) in leases.enumerated() {
          if index >= Self.concurrency, let (finished, age) = try await group.next() {
            ages[finished] = age
          }
          group.addTask { (lease, try await heartbeatAge(of: lease, deadline: deadline)) }
        }
        for try await (lease, age) in group { ages[lease] = age }
        return ages
      }
    } catch {
      throw error as? EtcdError ?? .cancelled
    }
  }
}
