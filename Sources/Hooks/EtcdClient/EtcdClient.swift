package import Logging
package import NIOCore
import ServiceLifecycle
import Synchronization

/// A cluster of etcd, by its v3 interface: 3.4 and later.
///
/// One connection to each member from each event loop of the group. A call goes to one member; if
/// that does not answer within its attempt time, or says that it cannot serve now, the next one is
/// asked, until the deadline. A member that failed is asked last until a probe in the background
/// finds it well.
///
/// A call that was repeated may have been run by several members: see
/// ``EtcdTransactionResult/mayHaveRunBefore`` and ``EtcdError/mayHaveRun``.
package final class EtcdClient: Service, Sendable {
  package let addresses: [EtcdAddress]
  private let cluster: EtcdCluster
  /// The Raft term of the last read or transaction, or 0 before the first.
  private let lastRaftTerm = Atomic<UInt64>(0)
  private let logger: Logger

  /// Creates a client that connects when ``run()`` is called. Earlier calls wait for that.
  package init(
    configuration: EtcdConfiguration, eventLoopGroup: any EventLoopGroup, logger: Logger
  ) {
    self.logger = logger
    addresses = configuration.addresses
    cluster = EtcdCluster(
      configuration: configuration, eventLoopGroup: eventLoopGroup, logger: logger)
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
  /// - Parameter isRepeatable: whether it may be sent to another member when one that did not answer
  ///   may have run it. Then ``EtcdTransactionResult/mayHaveRunBefore`` tells.
  package func transaction(
    _ transaction: EtcdTransaction, isRepeatable: Bool, timeout: Duration
  ) async throws(EtcdError) -> EtcdTransactionResult {
    let result: EtcdCluster.CallResult<Etcdserverpb_TxnResponse> = try await cluster.call(
      Etcdserverpb_KV.Method.Txn.descriptor, transaction.message, timeout: timeout,
      isRepeatable: isRepeatable)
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

  /// Reads, linearizably: nothing older than what was there when the call was made.
  package func range(
    _ range: EtcdRange, timeout: Duration
  ) async throws(EtcdError) -> EtcdRangeResult {
    let result: EtcdCluster.CallResult<Etcdserverpb_RangeResponse> = try await cluster.call(
      Etcdserverpb_KV.Method.Range.descriptor, range.message, timeout: timeout)
    lastRaftTerm.store(result.response.header.raftTerm, ordering: .relaxed)
    return EtcdRangeResult(result.response)
  }

  /// Reads one key; nil if it is not there.
  package func get(_ key: String, timeout: Duration) async throws(EtcdError) -> EtcdKeyValue? {
    try await range(EtcdRange(.key(key)), timeout: timeout).keyValues.first
  }

  /// Hands every change in a range to `handle`, in order and none twice, until that returns false.
  ///
  /// The next changes are read when `handle` has returned, so nothing piles up here. If a member
  /// fails, the watch goes on at another from the revision that it had reached.
  ///
  /// - Parameters:
  ///   - revision: the first to report; nil: what changes from now on. `onStart` is called when the
  ///     watch is set up: what changes after that is reported.
  /// - Throws: ``EtcdError`` (`compacted` if a revision is gone: read all anew; `denied`, `refused`,
  ///   and `unavailable` if no member could be watched for as long as `retryTimeout`), what `handle`
  ///   throws, and `CancellationError`.
  package func watch(
    _ range: EtcdKeyRange, from revision: Int64? = nil, retryTimeout: Duration = .seconds(30),
    onStart: @escaping @Sendable () -> Void = {},
    handle: @escaping @Sendable ([EtcdEvent]) async throws -> Bool
  ) async throws {
    try await cluster.watch(
      range, from: revision, retryTimeout: retryTimeout, onStart: onStart, handle: handle)
  }

  // MARK: Leases

  /// Grants a lease. A repeated call may leave one behind that nobody knows; it runs out.
  ///
  /// - Parameters:
  ///   - ttl: rounded up to whole seconds.
  ///   - lease: the id to give it; nil: the server chooses. A repeated call with a chosen id may
  ///     find it in use by its own first attempt, which is no error then.
  package func grantLease(
    ttl: Duration, as lease: EtcdLease? = nil, timeout: Duration
  ) async throws(EtcdError) -> EtcdLeaseGrant {
    var request = Etcdserverpb_LeaseGrantRequest()
    request.ttl = seconds(ttl)
    request.id = lease?.id ?? 0
    let term = lastRaftTerm.load(ordering: .relaxed)
    do throws(EtcdError) {
      let response: Etcdserverpb_LeaseGrantResponse = try await cluster.call(
        Etcdserverpb_Lease.Method.LeaseGrant.descriptor, request, timeout: timeout
      ).response
      guard response.id != 0, response.ttl > 0 else {
        throw EtcdError(.malformedResponse, "LeaseGrant: \(response.error)", mayHaveRun: true)
      }
      return EtcdLeaseGrant(
        lease: EtcdLease(response.id), ttl: .seconds(response.ttl),
        raftTerm: term == 0 ? response.header.raftTerm : term)
    } catch  where error.kind == .leaseExists && error.mayHaveRun {
      guard let lease else { throw error }
      let state = try await timeToLive(of: lease, timeout: timeout)
      guard state.timeLeft != nil else { throw error }
      return EtcdLeaseGrant(lease: lease, ttl: state.grantedTTL, raftTerm: term)
    }
  }

  /// Starts a lease's time anew.
  ///
  /// Each call is a stream of its own with one request: it fails over to another member like every
  /// other call does, whereas a shared stream through a member that stands still would hold up all
  /// leases until it is found out.
  ///
  /// A member that was the leader until just now may answer for a lease that its successor let run
  /// out. Who must know compares ``EtcdResponseHeader/raftTerm`` with that of a linearizable read after it.
  package func keepAlive(
    _ lease: EtcdLease, timeout: Duration
  ) async throws(EtcdError) -> EtcdKeepAlive {
    var request = Etcdserverpb_LeaseKeepAliveRequest()
    request.id = lease.id
    let response: Etcdserverpb_LeaseKeepAliveResponse = try await cluster.call(
      Etcdserverpb_Lease.Method.LeaseKeepAlive.descriptor, request, timeout: timeout
    ).response
    guard response.id == lease.id else {
      throw EtcdError(.malformedResponse, "LeaseKeepAlive: another lease", mayHaveRun: true)
    }
    return EtcdKeepAlive(
      ttl: response.ttl > 0 ? .seconds(response.ttl) : nil, header: EtcdResponseHeader(response.header))
  }

  /// Ends a lease, and deletes the keys that have it.
  ///
  /// - Returns: false if there was none.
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

  package func timeToLive(
    of lease: EtcdLease, timeout: Duration
  ) async throws(EtcdError) -> EtcdLeaseState {
    var request = Etcdserverpb_LeaseTimeToLiveRequest()
    request.id = lease.id
    let response: Etcdserverpb_LeaseTimeToLiveResponse = try await cluster.call(
      Etcdserverpb_Lease.Method.LeaseTimeToLive.descriptor, request, timeout: timeout
    ).response
    return EtcdLeaseState(
      timeLeft: response.ttl >= 0 ? .seconds(response.ttl) : nil,
      grantedTTL: .seconds(max(0, response.grantedTtl)))
  }

  private func seconds(_ duration: Duration) -> Int64 {
    let (seconds, attoseconds) = duration.components
    return max(1, seconds + (attoseconds > 0 ? 1 : 0))
  }

  // MARK: Maintenance

  /// Asks every member for its status, each within `timeout`; those that do not answer are left out.
  package func statuses(timeout: Duration) async -> [EtcdMemberStatus] {
    await withTaskGroup(of: EtcdMemberStatus?.self) { group in
      for endpoint in cluster.endpoints {
        group.addTask {
          let response = await endpoint.status(deadline: .now() + TimeAmount(timeout))
          guard case .success(let status) = response else { return nil }
          return EtcdMemberStatus(
            member: endpoint.address, version: status.version,
            isLeader: status.leader == status.header.memberID && status.leader != 0,
            hasLeader: status.leader != 0, databaseBytes: status.dbSize)
        }
      }
      var statuses: [EtcdMemberStatus] = []
      for await case let status? in group { statuses.append(status) }
      return statuses
    }
  }

  /// Whether the cluster has run out of its space quota: then it only reads and deletes.
  package func isOutOfSpace(timeout: Duration) async throws(EtcdError) -> Bool {
    var request = Etcdserverpb_AlarmRequest()
    request.action = .get
    let response: Etcdserverpb_AlarmResponse = try await cluster.call(
      Etcdserverpb_Maintenance.Method.Alarm.descriptor, request, timeout: timeout
    ).response
    return response.alarms.contains { $0.alarm == .nospace }
  }
}

/// What one member says of itself.
package struct EtcdMemberStatus: Sendable, Hashable {
  package let member: EtcdAddress
  package let version: String
  package let isLeader: Bool
  package let hasLeader: Bool
  package let databaseBytes: Int64
}
