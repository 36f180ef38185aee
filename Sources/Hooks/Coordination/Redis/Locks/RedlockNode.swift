import PodContract
import Redis

/// Runs the lock scripts on one of Redlock's independent Redis servers and decodes the replies.
struct RedlockNode: Sendable {
  /// One server's view of who holds a lock.
  enum Vote: Sendable {
    /// This client holds the lock. The payload is the server's fencing counter.
    case ours(counter: UInt64)
    case free
    case others(LockOwnership)
    /// The server's last holder is not this client.
    case outdated
  }

  /// The state of a lock on one server.
  struct Snapshot: Sendable {
    let owner: LockOwnership?
    let counter: UInt64
    let waiters: [Holder]
  }

  let server: RedisNode
  let persistence: RedisPersistence
  private let acquireScript: RedisScript

  /// - Parameter persistence: Shared by all connections to the server.
  init(client: any RedisConnection, persistence: RedisPersistence) {
    server = RedisNode(client: client)
    self.persistence = persistence
    acquireScript =
      client.requirement == .primary ? RedlockScripts.acquire : RedlockScripts.acquireUnlessPromoted
  }

  var address: String { server.address }

  /// - Parameter uptime: For how long the server must have been up, unless it is known to keep its data.
  func acquire(
    _ keys: RedlockKeys, record: LockRecord, ttl: Duration, waiter: Waiter?, uptime: Duration?,
    timeout: Duration
  ) async throws(RedisError) -> Vote {
    var arguments = [
      record.text, milliseconds(ttl), milliseconds(ttl + RedlockKeys.retention),
      record.holder?.firstGrantID ?? "", keys.lastHolderID(of: record),
      uptime.map(milliseconds) ?? "", persistence.durableRunID ?? "",
    ]
    if let waiter {
      arguments += [
        waiter.id, waiter.arrival.map { String($0) } ?? "", record.holder?.text ?? "",
      ]
    }
    let reply = try await server.run(
      acquireScript, [keys.lock, keys.fencingCounter] + keys.waitQueue.all + [keys.lastHolder],
      arguments, timeout)
    if reply.array?.first?.integer == 3 { return .outdated }
    guard let fields = reply.array, fields.count >= 4 else { return vote(reply) }
    let position =
      waiter == nil ? nil : QueuePosition(ahead: fields[fields.count - 2], arrival: fields.last)
    // 2 means that the lock is free but another waiter is ahead.
    if fields[0].integer == 2 {
      return .others(.waiting(fields[1].string.flatMap(Holder.init(parsing:)), position: position))
    }
    if fields[0].integer == 4, let uptime {
      let runID = fields[1].string ?? ""
      persistence.didRefuse(in: runID)
      var owner = LockOwnership.waiting(nil, position: position)
      owner.pauseReason = pauseReason(runID: runID, uptime: uptime)
      return .others(owner)
    }
    return .others(ownership(fields[1].string ?? "", fields[2], position: position))
  }

  private func pauseReason(runID: String, uptime: Duration) -> String {
    let subject = "the Redis server \(address) may have lost the lock in a restart"
    guard runID != RedisServerSettings.unknownRunID else {
      return "\(subject), and hides its uptime: allow INFO"
    }
    return "\(subject), so it grants none until it has been up for \(uptime.components.seconds) s"
  }

  /// Returns the waiter's position, as that behind a waiter if the lock is free.
  func joinWaitQueue(
    _ keys: RedlockKeys, _ waiter: Waiter, as holder: Holder, timeout: Duration
  ) async throws(RedisError) -> Vote {
    let reply = try await server.run(
      RedlockScripts.joinWaitQueue, [keys.lock] + keys.waitQueue.all,
      [waiter.id, waiter.arrival.map { String($0) } ?? "", holder.text], timeout)
    guard let fields = reply.array, fields.count == 4 else { return .free }
    let position = QueuePosition(ahead: fields[2], arrival: fields[3])
    guard let value = fields[0].string else { return .others(.waiting(nil, position: position)) }
    return .others(ownership(value, fields[1], position: position))
  }

  func leaveWaitQueue(
    _ keys: RedlockKeys, _ waiter: Waiter, timeout: Duration
  ) async throws(RedisError) {
    _ = try await server.run(
      RedlockScripts.leaveWaitQueue, [keys.lock] + keys.waitQueue.all,
      [waiter.id, keys.waitQueue.wakeupPrefix],
      timeout)
  }

  func renew(
    _ keys: RedlockKeys, record: LockRecord, fencingToken: UInt64?, ttl: Duration, timeout: Duration
  ) async throws(RedisError) -> Vote {
    vote(
      try await server.run(
        RedlockScripts.extend, [keys.lock, keys.fencingCounter, keys.lastHolder],
        [
          record.token.text, record.holder?.podUID ?? "", record.text, milliseconds(ttl),
          milliseconds(ttl + RedlockKeys.retention), String(fencingToken ?? 0),
        ], timeout))
  }

  /// Raises the fencing counter to at least `counter`.
  ///
  /// - Returns: The resulting counter, or nil if the token does not hold the lock on this server.
  func raiseCounter(
    _ keys: RedlockKeys, token: Token, to counter: UInt64, ttl: Duration, timeout: Duration
  ) async throws(RedisError) -> UInt64? {
    let reply = try await server.run(
      RedlockScripts.raiseCounter, [keys.lock, keys.fencingCounter],
      [token.text, String(counter), milliseconds(ttl + RedlockKeys.retention)], timeout)
    return reply.integer.flatMap { UInt64(exactly: $0) }
  }

  /// Writes the lock to a server that lost it.
  ///
  /// - Parameter stale: A token that may be overwritten.
  /// - Returns: Whether the lock was written.
  func restore(
    _ keys: RedlockKeys, record: LockRecord, counter: UInt64,
    replacing stale: Token?, ttl: Duration, timeout: Duration
  ) async throws(RedisError) -> Bool {
    let reply = try await server.run(
      RedlockScripts.restore, [keys.lock, keys.fencingCounter, keys.lastHolder],
      [
        record.text, milliseconds(ttl), String(counter),
        milliseconds(ttl + RedlockKeys.retention), stale?.text ?? "", keys.lastHolderID(of: record),
      ], timeout)
    return reply.integer == 1
  }

  /// Deletes the lock. Returns false if there was nothing to release.
  ///
  /// - Parameter wakesWaiter: Whether to notify the first waiter.
  func release(
    _ keys: RedlockKeys, token: Token, podUID: String?, wakesWaiter: Bool, timeout: Duration
  ) async throws(RedisError) -> Bool {
    let reply = try await server.run(
      RedlockScripts.release, [keys.lock] + keys.waitQueue.all,
      [token.text, podUID ?? "", wakesWaiter ? keys.waitQueue.wakeupPrefix : ""], timeout)
    return reply.integer == 1
  }

  func inspect(
    _ keys: RedlockKeys, timeout: Duration
  ) async throws(RedisError) -> Snapshot {
    let reply = try await server.run(
      RedlockScripts.inspect,
      [keys.lock, keys.fencingCounter] + keys.waitQueue.all, [],
      timeout)
    let fields = reply.array ?? []
    guard fields.count == 4 else {
      throw RedisError(.protocolViolation, address: address, "reading the lock: unexpected reply")
    }
    return Snapshot(
      // A TTL of -2 means that the key does not exist.
      owner: fields[1].integer == -2 ? nil : ownership(fields[0].string ?? "", fields[1]),
      counter: fields[2].integer.flatMap { UInt64(exactly: $0) } ?? 0,
      waiters: fields[3].holders)
  }

  private func vote(_ reply: RESPValue) -> Vote {
    let fields = reply.array ?? []
    if fields.first?.integer == 1, fields.count == 2, let counter = fields[1].integer {
      return .ours(counter: UInt64(clamping: counter))
    }
    guard fields.count == 3, let value = fields[1].string else { return .free }
    return .others(ownership(value, fields[2]))
  }

  private func ownership(
    _ value: String, _ ttl: RESPValue, position: QueuePosition? = nil
  ) -> LockOwnership {
    let milliseconds = ttl.integer ?? -1
    return LockOwnership(
      record: LockRecord(parsing: value),
      timeLeft: milliseconds < 0 ? nil : .milliseconds(milliseconds), position: position)
  }
}

/// Rounds up, so that a lock never expires earlier than requested.
private func milliseconds(_ duration: Duration) -> String {
  String((duration.attoseconds + 999_999_999_999_999) / 1_000_000_000_000_000)
}
