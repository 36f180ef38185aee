import EtcdClient
import Synchronization

/// The places of this process's waiters in lines that are kept in etcd.
///
/// Who waits has a key with a lease of ``Waiter/lifetime``, below a name that the line's keys share.
/// Their create revisions order them, exactly as they came.
final class EtcdLine: Sendable {
  private let client: EtcdClient
  private let time: any MonotonicTime
  private let leases = Mutex<[String: EtcdLease]>([:])

  init(client: EtcdClient, time: any MonotonicTime) {
    self.client = client
    self.time = time
  }

  /// Where a waiter stands; nil: not in this line.
  static func place(of name: String, in line: [EtcdKeyValue]) -> Place? {
    guard let ahead = line.firstIndex(where: { $0.key.elementsEqual(name.utf8) }) else {
      return nil
    }
    return Place(ahead: ahead, arrival: UInt64(clamping: line[ahead].createRevision))
  }

  /// The keys of all who wait, in their order.
  static func places(_ prefix: String) -> EtcdTransaction.Operation {
    .range(EtcdRange(.prefix(prefix), order: .createRevision, keysOnly: true))
  }

  /// The first who wait, in their order, and who they are.
  static func members(_ prefix: String, limit: Int) -> EtcdTransaction.Operation {
    .range(EtcdRange(.prefix(prefix), limit: limit, order: .createRevision))
  }

  /// A sign of life; the first one is the waiter's key.
  func showUp(_ name: String, _ holder: Holder, deadline: Duration) async throws(EtcdError) {
    if let lease = leases.withLock({ $0[name] }),
      try await client.keepAlive(lease, timeout: timeout(until: deadline)).ttl != nil
    {
      return
    }
    let lease = try await client.grantLease(
      ttl: Waiter.lifetime, timeout: timeout(until: deadline)
    ).lease
    // A key that is there, from before a restart, keeps its create revision.
    _ = try await client.transaction(
      EtcdTransaction(then: [.put(name, holder.text, lease: lease)]), isRepeatable: true,
      timeout: timeout(until: deadline))
    leases.withLock { $0[name] = lease }
  }

  /// The key is gone: the next sign of life is a new one.
  func forget(_ name: String) { leases.withLock { $0[name] = nil } }

  func leave(_ name: String, deadline: Duration) async throws(EtcdError) {
    forget(name)
    _ = try await client.transaction(
      EtcdTransaction(then: [.delete(.key(name))]), isRepeatable: true,
      timeout: timeout(until: deadline))
  }

  /// Calls `onTurn` when a key that begins so was deleted, or put, until the task is cancelled.
  func watch(
    _ prefix: String, for isTurn: @escaping @Sendable (EtcdEvent.Change) -> Bool,
    onTurn: @escaping @Sendable () -> Void
  ) async {
    while !Task.isCancelled {
      // Who waits asks now and then anyway, so a watch that failed is only begun anew.
      try? await client.watch(.prefix(prefix)) { events in
        if events.contains(where: { isTurn($0.change) }) { onTurn() }
        return true
      }
      try? await time.sleep(for: .seconds(1))
    }
  }

  private func timeout(until deadline: Duration) -> Duration { max(.zero, deadline - time.now) }
}

extension EtcdEvent.Change {
  var isDeletion: Bool { if case .deleted = self { true } else { false } }
}
