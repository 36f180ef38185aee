import Core
import EtcdClient
import Logging
import PodContract
import ServiceLifecycle

/// The etcd operations of ``EtcdLockStore`` and its parts.
///
/// It wraps `EtcdClient` with deadlines instead of timeouts, converts its errors to ``StoreError``
/// and runs background releases.
final class EtcdBackend: Sendable {
  let client: EtcdClient
  /// The prefix of every key that the store writes.
  let keyPrefix: String
  let time: any TimeSource
  private let logger: Logger
  private let releaser = BackgroundReleaser(concurrency: 64)

  init(client: EtcdClient, keyPrefix: String, time: any TimeSource, logger: Logger) {
    self.client = client
    self.keyPrefix = keyPrefix
    self.time = time
    self.logger = logger
  }

  func run() async { await releaser.run(clients: [{ await self.client.runUntilCancelled() }]) }

  func timeout(until deadline: Duration) -> Duration { max(.zero, deadline - time.now) }

  /// Waits briefly before the caller rereads a key that changed concurrently.
  func pause(until deadline: Duration) async throws(EtcdError) {
    do {
      try await time.sleep(until: min(deadline, time.now + .milliseconds(50)))
    } catch {
      throw .cancelled
    }
  }

  // MARK: Keys

  /// Runs a transaction. It must be idempotent, because it may be sent to several members.
  @discardableResult
  func transact(
    if conditions: [EtcdCompare] = [], then success: [EtcdTransaction.Operation],
    else failure: [EtcdTransaction.Operation] = [], deadline: Duration
  ) async throws(EtcdError) -> EtcdTransactionResult {
    try await transact(EtcdTransaction(if: conditions, then: success, else: failure), deadline)
  }

  func transact(
    _ transaction: EtcdTransaction, _ deadline: Duration
  ) async throws(EtcdError) -> EtcdTransactionResult {
    try await client.transaction(transaction, timeout: timeout(until: deadline))
  }

  func range(_ range: EtcdRange, deadline: Duration) async throws(EtcdError) -> EtcdRangeResult {
    try await client.range(range, timeout: timeout(until: deadline))
  }

  func get(_ etcdKey: String, deadline: Duration) async throws(EtcdError) -> EtcdKeyValue? {
    try await client.get(etcdKey, timeout: timeout(until: deadline))
  }

  /// Calls `body` for every key with ``keyPrefix``, reading one page at a time.
  func scanKeys(deadline: Duration, _ body: ([UInt8]) -> Void) async throws(EtcdError) {
    var request = EtcdRange(.prefix(keyPrefix), limit: 1000, keysOnly: true)
    while true {
      let page = try await range(request, deadline: deadline)
      for keyValue in page.keyValues { body(keyValue.key) }
      guard page.hasMore, let last = page.keyValues.last else { return }
      request.range = .prefix(keyPrefix, after: last.key)
    }
  }

  // MARK: Leases

  func grantLease(ttl: Duration, deadline: Duration) async throws(EtcdError) -> TimedEtcdLease {
    let start = time.now
    let grant = try await client.grantLease(ttl: ttl, timeout: timeout(until: deadline))
    return TimedEtcdLease(id: grant.lease, start: start, ttl: grant.ttl, raftTerm: grant.raftTerm)
  }

  func revoke(_ lease: EtcdLease, deadline: Duration) async throws(EtcdError) {
    try await client.revoke(lease, timeout: timeout(until: deadline))
  }

  func timeToLive(of lease: EtcdLease, deadline: Duration) async throws(EtcdError) -> Duration? {
    try await client.timeToLive(of: lease, timeout: timeout(until: deadline))
  }

  /// Renews a lease. Returns false if it has expired.
  func keepAlive(_ lease: EtcdLease, deadline: Duration) async throws(EtcdError) -> Bool {
    try await client.keepAlive(lease, timeout: timeout(until: deadline)).ttl != nil
  }

  /// Renews a lease, then reads a key to confirm the renewal.
  ///
  /// A deposed leader that has not noticed yet still renews leases that its successor has expired.
  /// The read is linearizable, so if both responses have the same Raft term, the leader did not
  /// change and the lease runs from the moment the request was sent.
  ///
  /// A deposed leader may also revoke leases that its successor has renewed
  /// (https://github.com/etcd-io/etcd/issues/15247; 3.5.16 still does after a freeze). The caller
  /// must therefore move its key to a new lease when the term has changed.
  ///
  /// - Returns: The key, the TTL (nil if the lease has expired or the terms differ), and the
  ///   current term.
  func keepAlive(
    _ lease: EtcdLease, reading etcdKey: String, deadline: Duration
  ) async throws(EtcdError) -> (keyValue: EtcdKeyValue?, ttl: Duration?, raftTerm: UInt64) {
    var renewal = try await client.keepAlive(lease, timeout: timeout(until: deadline))
    var read = try await range(EtcdRange(.key(etcdKey)), deadline: deadline)
    if renewal.header.raftTerm != read.header.raftTerm {
      // The election is over now. Retry, because a cluster that is out of space grants no new lease.
      renewal = try await client.keepAlive(lease, timeout: timeout(until: deadline))
      read = try await range(EtcdRange(.key(etcdKey)), deadline: deadline)
    }
    let isSameTerm = renewal.header.raftTerm == read.header.raftTerm
    return (read.keyValues.first, isSameTerm ? renewal.ttl : nil, read.header.raftTerm)
  }

  // MARK: Background releases

  /// Runs `release` once in the background. If it fails, the lease expires by itself.
  func inBackground(_ release: @escaping @Sendable (_ deadline: Duration) async throws -> Void) {
    releaser.submit { [time, logger] in
      // An unavailable cluster must not delay shutdown for long.
      let timeout = Task.isShuttingDownGracefully ? .seconds(1) : BackgroundReleaser.timeout
      do {
        try await release(time.now + timeout)
      } catch {
        logger.info("background release in etcd failed", metadata: ["reason": "\(error)"])
      }
    }
  }

  /// Revokes a lease in the background. Does nothing for nil.
  func revokeInBackground(_ lease: EtcdLease?) {
    if let lease { inBackground { try await self.revoke(lease, deadline: $0) } }
  }

  // MARK: Errors

  /// Runs `body` and converts its error to a ``StoreError`` about `key`.
  func withStoreError<Value>(
    for key: NamespacedKey?, _ body: () async throws(EtcdError) -> Value
  ) async throws(StoreError) -> Value {
    do throws(EtcdError) {
      return try await body()
    } catch {
      throw storeError(error, key)
    }
  }

  func storeError(_ error: EtcdError, _ key: NamespacedKey?) -> StoreError {
    let members = client.addresses.count
    var failures = error.failures.map {
      StoreError.MemberFailure(member: $0.member, reason: $0.reason)
    }
    if failures.isEmpty { failures = [.init(member: "etcd", reason: error.message)] }
    return StoreError(
      error.kind == .cancelled || Task.isCancelled ? .cancelled : .noQuorum, key: key,
      quorum: members / 2 + 1, members: members, failures: failures)
  }
}

extension EtcdError {
  /// The error for a successful response that arrived too late to be used.
  static func lateResponse(_ kind: Kind = .unavailable, mayHaveRun: Bool) -> EtcdError {
    EtcdError(kind, "the response arrived too late", mayHaveRun: mayHaveRun)
  }
}

extension EtcdKeyValue {
  /// The Pod that the value of a waiter's key names.
  var holder: Holder? { valueText.flatMap { Holder(parsing: $0) } }
}
