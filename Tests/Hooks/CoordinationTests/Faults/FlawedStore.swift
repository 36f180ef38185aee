import Coordination
import Core
import PodContract
import TestSupport

/// A lock store and its client logic, optionally with a deliberate bug.
struct FlawedStore: Sendable {
  enum Flaw: Sendable, CaseIterable {
    /// Uses a single server instead of a quorum.
    case noQuorumCheck
    /// A release deletes the lock without checking the token.
    case releaseWithoutComparison
    /// The holder ignores the result and the timing of an extension.
    case renewalWithoutDeadline
    /// Expiry is decided by the contender's clock, which runs ahead.
    case clientClock
  }

  let store: any LockStore
  let flaw: Flaw?
  let key = NamespacedKey(namespace: "team", key: "flawed")
  let ttl = Duration.milliseconds(400)

  func acquire(as holder: Holder) async throws -> LockGrant? {
    let acquisition = try await store.acquire(
      key, as: holder, ttl: ttl, deadline: time.now + .seconds(1))
    if flaw == .clientClock, let owner = acquisition.owner, !owner.isWaiting {
      _ = try await release(owner.record)
      return try await store.acquire(key, as: holder, ttl: ttl, deadline: time.now + .seconds(1))
        .grant
    }
    return acquisition.grant
  }

  /// - Returns: nil if the lock is lost.
  func extend(_ grant: LockGrant, as holder: Holder) async throws -> LockGrant? {
    let known = LockGrant.Reference(token: grant.token, fencingToken: grant.fencingToken)
    let result = try await store.extend(
      key, known, as: holder, ttl: ttl, deadline: time.now + .seconds(1))
    guard flaw == .renewalWithoutDeadline, result.isNotHeld else { return result.grant }
    return LockGrant(
      token: grant.token, fencingToken: grant.fencingToken, validUntil: time.now + ttl)
  }

  func release(_ grant: LockGrant, as holder: Holder) async throws {
    if flaw == .releaseWithoutComparison {
      let snapshot = try await store.inspect(key, deadline: time.now + .seconds(1))
      if let record = snapshot.owner?.record { try await release(record) }
    } else {
      try await release(LockRecord(token: grant.token, holder: holder))
    }
  }

  private func release(_ record: LockRecord) async throws {
    _ = try await store.release(
      key, token: record.token, podUID: record.holder?.podUID, deadline: time.now + .seconds(1))
  }
}
