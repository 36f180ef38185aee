import Core
package import Logging
package import NIOCore
import ServiceLifecycle
import Synchronization

/// A client for the v3 gRPC API of an etcd cluster, version 3.4 or later.
///
/// It has one connection to each member from each event loop. A call goes to one member and fails
/// over to the next if that member times out or is unavailable, until the call's timeout. A failed
/// member is tried last until a background probe finds it healthy.
///
/// A call that fails or is cancelled throws ``EtcdError``. A retried call may be applied more than
/// once: see ``EtcdTransactionResult/mayHaveRunBefore`` and ``EtcdError/mayHaveRun``.
package final class EtcdClient: Service, Sendable {
  package let addresses: [EtcdAddress]
  private let cluster: EtcdCluster
  /// The Raft term of the last read or transaction, or 0 before the first.
  private let lastRaftTerm = Atomic<UInt64>(0)
  private let logger: Logger

  /// Creates a client that connects when ``run()`` is called. Earlier calls wait for that.
  package convenience init(
    configuration: EtcdConfiguration, eventLoopGroup: any EventLoopGroup, logger: Logger
  ) {
    self.init(configuration, eventLoopGroup: eventLoopGroup, time: SystemTime(), logger: logger) {
      GRPCConnection($0, configuration, on: $1, logger: logger)
    }
  }

  init(
    _ configuration: EtcdConfiguration, eventLoopGroup: any EventLoopGroup, time: any TimeSource,
    logger: Logger, connect: (EtcdAddress, any EventLoop) -> any EtcdConnection
  ) {
    self.logger = logger
    addresses = configuration.addresses
    cluster = EtcdCluster(
      configuration: configuration, eventLoopGroup: eventLoopGroup, time: time, logger: logger,
      connect: connect)
  }

  /// Maintains the connections until cancellation or graceful shutdown. Call it once.
  package func run() async throws {
    await cancelWhenGracefulShutdown { await self.runUntilCancelled() }
  }

  /// Like ``run()``, but ignores graceful shutdown, so that the owner can still send requests.
  package func runUntilCancelled() async {
    await cluster.run()
    logger.debug("etcd client stopped")
  }

  /// The members that failed on any connection and have not recovered since.
  package var failingMembers: [EtcdAddress] { cluster.failingMembers }

  // MARK: Keys

  /// Runs a transaction.
  ///
  /// It must be idempotent, because it is retried on another member even if an unresponsive one may
  /// have applied it. ``EtcdTransactionResult/mayHaveRunBefore`` reports that case.
  ///
  /// - Throws: `EtcdError`, whose `mayHaveRun` says whether a member may have applied it.
  package func transaction(
    _ transaction: EtcdTransaction, timeout: Duration
  ) async throws(EtcdError) -> EtcdTransactionResult {
    let result: EtcdCluster.CallResult<Etcdserverpb_TxnResponse> = try await cluster.call(
      Etcdserverpb_KV.Method.Txn.descriptor, transaction.message, timeout: timeout)
    let expected = result.response.succeeded ? transaction.success : transaction.failure
    guard result.response.responses.count == expected.count else {
      throw EtcdError(
        .malformedResponse,
        "Txn: \(result.response.responses.count) results for \(expected.count)"
          + " operations", mayHaveRun: true)
    }
    lastRaftTerm.store(result.response.header.raftTerm, ordering: .relaxed)
    return EtcdTransactionResult(result.response, mayHaveRunBefore: result.mayHaveRunBefore)
  }

  /// Performs a linearizable read, which sees every write that completed before the call.
  ///
  /// - Throws: `.unavailable` if no member completes it within `timeout`, including retries.
  package func range(
    _ range: EtcdRange, timeout: Duration
  ) async throws(EtcdError) -> EtcdRangeResult {
    let result: EtcdCluster.CallResult<Etcdserverpb_RangeResponse> = try await cluster.call(
      Etcdserverpb_KV.Method.Range.descriptor, range.message, timeout: timeout)
    lastRaftTerm.store(result.response.header.raftTerm, ordering: .relaxed)
    return EtcdRangeResult(result.response)
  }

  /// Reads one key. Returns nil if it does not exist.
  package func get(_ key: String, timeout: Duration) async throws(EtcdError) -> EtcdKeyValue? {
    try await range(EtcdRange(.key(key)), timeout: timeout).keyValues.first
  }

  /// Passes every change in a range to `handle`, in order and exactly once, until that returns
  /// false.
  ///
  /// The next changes are read only after `handle` returns, which applies backpressure. If a member
  /// fails, the watch resumes on another from the revision that it had reached.
  ///
  /// - Parameters:
  ///   - range: The keys to watch.
  ///   - revision: The first revision to report, or nil for changes from now on.
  ///   - onStart: Called when the watch is established. Every later change is reported.
  ///   - handle: Receives each batch of changes.
  /// - Throws: `CancellationError`, or ``EtcdError`` if no member responds for 30 seconds or etcd
  ///   refuses the watch. After `compacted`, read the range again and start a new watch.
  package func watch(
    _ range: EtcdKeyRange, from revision: Int64? = nil,
    onStart: @escaping @Sendable () -> Void = {},
    handle: @escaping @Sendable ([EtcdEvent]) async -> Bool
  ) async throws {
    try await cluster.watch(range, from: revision, onStart: onStart, handle: handle)
  }

  // MARK: Leases

  /// Grants a lease. A retry may leave an unused lease behind, which expires.
  ///
  /// - Parameters:
  ///   - ttl: The TTL, rounded up to whole seconds.
  ///   - timeout: The time limit, including retries.
  package func grantLease(
    ttl: Duration, timeout: Duration
  ) async throws(EtcdError) -> EtcdLeaseGrant {
    var request = Etcdserverpb_LeaseGrantRequest()
    request.ttl = max(1, Int64((ttl / .seconds(1)).rounded(.up)))
    let term = lastRaftTerm.load(ordering: .relaxed)
    let response: Etcdserverpb_LeaseGrantResponse = try await cluster.call(
      Etcdserverpb_Lease.Method.LeaseGrant.descriptor, request, timeout: timeout
    ).response
    guard response.id != 0, response.ttl > 0 else {
      throw EtcdError(.malformedResponse, "LeaseGrant: \(response.error)", mayHaveRun: true)
    }
    return EtcdLeaseGrant(
      lease: EtcdLease(response.id), ttl: .seconds(response.ttl),
      raftTerm: term == 0 ? response.header.raftTerm : term)
  }

  /// Resets a lease's TTL.
  ///
  /// Each call opens its own stream, so it fails over like any other call. A shared stream to a
  /// stalled member would block all leases until the stall is detected.
  ///
  /// A recently deposed leader may renew a lease that its successor has expired. To detect this,
  /// compare ``EtcdResponseHeader/raftTerm`` with that of a later linearizable read.
  ///
  /// - Returns: A result whose `ttl` is nil if the lease no longer exists. That is not an error.
  package func keepAlive(
    _ lease: EtcdLease, timeout: Duration
  ) async throws(EtcdError) -> EtcdKeepAlive {
    var request = Etcdserverpb_LeaseKeepAliveRequest()
    request.id = lease.id
    let response: Etcdserverpb_LeaseKeepAliveResponse = try await cluster.call(
      Etcdserverpb_Lease.Method.LeaseKeepAlive.descriptor, request, timeout: timeout
    ).response
    guard response.id == lease.id else {
      throw EtcdError(
        .malformedResponse, "LeaseKeepAlive: the response is for another lease", mayHaveRun: true)
    }
    return EtcdKeepAlive(
      ttl: response.ttl > 0 ? .seconds(response.ttl) : nil,
      header: EtcdResponseHeader(response.header))
  }

  /// Revokes a lease and deletes its keys.
  ///
  /// - Returns: False if the lease did not exist.
  @discardableResult
  package func revoke(_ lease: EtcdLease, timeout: Duration) async throws(EtcdError) -> Bool {
    var request = Etcdserverpb_LeaseRevokeRequest()
    request.id = lease.id
    do throws(EtcdError) {
      let _: EtcdCluster.CallResult<Etcdserverpb_LeaseRevokeResponse> = try await cluster.call(
        Etcdserverpb_Lease.Method.LeaseRevoke.descriptor, request, timeout: timeout)
      return true
    } catch  where error.kind == .leaseNotFound {
      return error.mayHaveRun
    }
  }

  /// Reads a lease's remaining TTL without renewing it.
  ///
  /// - Returns: Whole seconds, or nil if the lease no longer exists.
  package func timeToLive(
    of lease: EtcdLease, timeout: Duration
  ) async throws(EtcdError) -> Duration? {
    var request = Etcdserverpb_LeaseTimeToLiveRequest()
    request.id = lease.id
    let response: Etcdserverpb_LeaseTimeToLiveResponse = try await cluster.call(
      Etcdserverpb_Lease.Method.LeaseTimeToLive.descriptor, request, timeout: timeout
    ).response
    return response.ttl >= 0 ? .seconds(response.ttl) : nil
  }

  // MARK: Maintenance

  /// Requests every member's status in parallel. Members that do not respond in time are omitted.
  package func statuses(timeout: Duration) async -> [EtcdMemberStatus] {
    await withTaskGroup(of: EtcdMemberStatus?.self) { group in
      for endpoint in cluster.endpoints {
        group.addTask {
          let response = await endpoint.status(timeout: timeout)
          guard case .success(let status) = response else { return nil }
          return EtcdMemberStatus(
            member: endpoint.address,
            isLeader: status.leader == status.header.memberID && status.leader != 0,
            hasLeader: status.leader != 0)
        }
      }
      var statuses: [EtcdMemberStatus] = []
      for await case let status? in group { statuses.append(status) }
      return statuses
    }
  }

  /// Whether the cluster has exceeded its space quota, so that it accepts only reads and deletes.
  package func isOutOfSpace(timeout: Duration) async throws(EtcdError) -> Bool {
    let response: Etcdserverpb_AlarmResponse = try await cluster.call(
      Etcdserverpb_Maintenance.Method.Alarm.descriptor, Etcdserverpb_AlarmRequest(),
      timeout: timeout
    ).response
    return response.alarms.contains { $0.alarm == .nospace }
  }
}

/// The status that one member reports.
package struct EtcdMemberStatus: Sendable, Hashable {
  package let member: EtcdAddress
  package let isLeader: Bool
  package let hasLeader: Bool
}
