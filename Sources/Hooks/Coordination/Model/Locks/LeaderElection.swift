package import Core
package import Logging
import PodContract

/// Uses a lock in the store to elect the webhook replica that applies the rules to all keys.
///
/// The election only avoids duplicate work. Two replicas can briefly both be the leader, so the
/// leader's work must be idempotent.
package struct LeaderElection: Sendable {
  private static let ttl = Duration.seconds(15)
  /// How often the leader renews.
  private static let interval = Duration.seconds(3)
  /// How often the other candidates look for a leader. Holder labels are not updated between
  /// leaders.
  private static let candidateInterval = Duration.milliseconds(500)
  /// Long enough for a slow store, and short enough for a second attempt before the lock expires.
  private static let storeTimeout = Duration.seconds(6)

  private let store: any LockStore
  private let key: NamespacedKey
  private let candidate: Holder
  private let time: any TimeSource
  private let logger: Logger

  /// - Parameters:
  ///   - store: Keeps the lock.
  ///   - name: The name of the election, which all candidates share.
  ///   - candidate: This replica's name. No other running process may have it, unless it is empty.
  ///   - time: The clock of the store's deadlines.
  ///   - logger: Receives each election, and a failure of the leader's work.
  package init(
    _ store: any LockStore, of name: String, candidate: String, time: any TimeSource,
    logger: Logger
  ) {
    self.store = store
    // Namespaces cannot begin with an underscore, so this cannot collide with a Pod's lock.
    key = NamespacedKey(namespace: "_reaper", key: name)
    self.candidate = Holder(pod: candidate, podUID: Token.random().text, since: 0)
    self.time = time
    self.logger = logger
  }

  /// This replica as the lock's holder. In a Lease, `since` is the time of the last renewal.
  private var holder: Holder {
    var holder = candidate
    if store.traits.measuresExpiryLocally { holder.since = time.unixSeconds }
    return holder
  }

  /// Runs `lead` whenever this replica is the leader, and cancels it when leadership is lost. Runs
  /// until the task is cancelled.
  ///
  /// - Throws: Only `CancellationError`.
  package func run(_ lead: @escaping @Sendable () async throws -> Void) async throws {
    await releaseAbandonedLock()
    while true {
      if let grant = await acquire() {
        logger.notice("elected as the controller's leader")
        let token = grant.token
        defer { store.releaseInBackground(key, token: token, podUID: holder.podUID) }
        await withTaskGroup(of: Void.self) { group in
          group.addTask {
            do {
              try await lead()
            } catch {
              if !Task.isCancelled {
                logger.warning("the controller failed", metadata: ["reason": "\(error)"])
              }
            }
          }
          group.addTask { await renewUntilLost(grant) }
          await group.next()
          group.cancelAll()
        }
      }
      try Task.checkCancellation()
      try await time.sleep(for: Self.candidateInterval.jittered)
    }
  }

  /// Ends the term of a leader that is known to be dead, so that the queue need not wait for its lock to expire.
  ///
  /// - An earlier process of this replica is dead.
  /// - A Lease expires only once a replica has watched it for its whole lifetime. This trusts the time of day
  ///   instead, but only at the start, so that a wrong clock can cause no more than one change of the leader.
  private func releaseAbandonedLock() async {
    let deadline = time.now + Self.storeTimeout
    guard let record = try? await store.inspect(key, deadline: deadline).owner?.record,
      let leader = record.holder
    else { return }
    let isPredecessor = !leader.pod.isEmpty && leader.pod == candidate.pod
    let age = Duration.seconds(time.unixSeconds - leader.since)
    let isOverdue = store.traits.measuresExpiryLocally && age > Self.ttl + Self.interval
    guard isPredecessor || isOverdue else { return }
    _ = try? await store.release(
      key, token: record.token, podUID: leader.podUID, deadline: deadline)
  }

  private func acquire() async -> LockGrant? {
    do throws(StoreError) {
      // A failed attempt costs etcd and Redis writes. With Leases, this read costs no request.
      let leader = try await store.inspectRecent(key, deadline: time.now + Self.storeTimeout).owner?
        .record.holder
      guard leader == nil else { return nil }
      let result = try await store.acquire(
        key, as: holder, ttl: Self.ttl, deadline: time.now + Self.storeTimeout)
      if case .granted(let grant) = result { return grant }
    } catch {
      logger.debug("no leader could be elected", metadata: ["reason": "\(error)"])
    }
    return nil
  }

  /// Returns when the lock is lost or could expire before the next renewal.
  private func renewUntilLost(_ first: LockGrant) async {
    var grant = first
    var dueAt = time.now + Self.interval
    while (try? await time.sleep(until: dueAt)) != nil {
      dueAt = time.now + Self.interval
      do throws(StoreError) {
        let result = try await store.renew(
          key, .init(token: grant.token, fencingToken: grant.fencingToken), as: holder,
          ttl: Self.ttl, deadline: min(time.now + Self.storeTimeout, grant.validUntil))
        guard case .renewed(let next) = result else { return }
        grant = next
      } catch {
        if time.now + Self.interval >= grant.validUntil { return }
      }
    }
  }
}
