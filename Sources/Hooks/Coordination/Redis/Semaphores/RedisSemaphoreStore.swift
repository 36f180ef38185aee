package import Core
package import Logging
package import NIOCore
package import PodContract
import Redis

/// Keeps the semaphores that limit how many Pods run at once on one Redis server.
/// `RedisSemaphoreKeys` describes the layout, which other implementations share.
///
/// Reconciling reclaims the permits of stale holders, which have stopped renewing, and
/// refills the free permits so that there are `length` in total.
package final class RedisSemaphoreStore: SemaphoreStore, NoticeBoard {
  /// The settings of a ``RedisSemaphoreStore``.
  package struct Configuration: Sendable {
    /// The prefix of every key in Redis.
    package var keyPrefix = ""
    /// The timeout for one command.
    package var commandTimeout = Duration.milliseconds(500)
    /// How long after its last renewal a holder counts as dead.
    package var staleAfter = Duration.seconds(120)
    /// Whether reconciliation reclaims the permits of stale holders. Disable it where `staleAfter`
    /// may differ from the holders' setting, such as in an operator's command.
    package var isReclaiming = true

    package init() {}
  }

  private let configuration: Configuration
  /// One connection for each event loop.
  let connections: PerEventLoop<RedisNode>
  private let releaser = BackgroundReleaser(concurrency: 1024)
  private let time: any TimeSource
  private let logger: Logger

  package var staleAfter: Duration { configuration.staleAfter }
  package var noticeBoard: (any NoticeBoard)? { self }

  /// Creates a store.
  ///
  /// - Parameters:
  ///   - perEventLoop: For at least one event loop, a client of the same server. Tasks on that loop
  ///     use it without a thread hop. ``run()`` runs them.
  ///   - configuration: The key prefix and the time limits.
  ///   - time: The clock that deadlines refer to.
  ///   - logger: Receives the results of background releases.
  package init(
    clients perEventLoop: [(eventLoop: any EventLoop, client: some RedisConnection)],
    configuration: Configuration = Configuration(),
    time: any TimeSource = SystemTime(), logger: Logger
  ) {
    self.configuration = configuration
    self.connections = PerEventLoop(
      perEventLoop.map { ($0.eventLoop, RedisNode(client: $0.client)) })
    self.time = time
    self.logger = logger
  }

  package func run() async throws {
    await releaser.run(
      clients: connections.all.map { node in { await node.client.runUntilCancelled() } })
  }

  // MARK: Permits

  /// A second command reclaims the permits that were stale at the time of the first. A server that
  /// freezes runs its pending commands when it wakes, and by then every holder looks stale.
  package func reconcile(
    _ key: NamespacedKey, length: Int, deadline: Duration
  ) async throws(StoreError) -> SemaphoreCounts {
    let (counts, cutoff) = try await reconcile(key, length, reclaimingBefore: "-inf", deadline)
    guard counts.stale > 0, mayReclaim, let cutoff else { return counts }
    return try await reconcile(key, length, reclaimingBefore: cutoff, deadline).counts
  }

  private func reconcile(
    _ key: NamespacedKey, _ length: Int, reclaimingBefore cutoff: String, _ deadline: Duration
  ) async throws(StoreError) -> (counts: SemaphoreCounts, cutoff: String?) {
    // The script appends a 12-digit serial number.
    let placeholder = Token.uuid().text.dropLast(12)
    let fields = try await run(
      RedisSemaphoreScripts.reconcile, key,
      [String(length), seconds(staleAfter), String(placeholder), cutoff], deadline
    ).array
    return (SemaphoreCounts(fields?.first ?? .null), fields?.last?.string)
  }

  /// After an outage every holder looks dead, so reclaiming is suspended until they have had time
  /// to reconnect.
  private var mayReclaim: Bool {
    let hasJustRecovered = connections.all.contains {
      $0.client.recentOutage?.explainsMissedRenewals(staleAfter: staleAfter) ?? false
    }
    return configuration.isReclaiming && !hasJustRecovered
  }

  package func acquire(
    _ key: NamespacedKey, length: Int, ahead: Int?, as holder: Holder, lifetime: Duration,
    deadline: Duration
  ) async throws(StoreError) -> Token? {
    let token = Token.uuid()
    let loop = connections.currentIndex
    let age = max(.zero, staleAfter - lifetime)
    do throws(RedisError) {
      let reply = try await connections[loop].run(
        RedisSemaphoreScripts.pop, keys(of: key).all,
        [
          String(length), token.text, seconds(age), holder.text, ahead.map { String($0) } ?? "",
        ], timeout(until: deadline))
      return reply.integer == 1 ? token : nil
    } catch {
      if error.mayHaveRun { scheduleRelease(key, token: token, podUID: holder.podUID, loop: loop) }
      throw failure(error, key)
    }
  }

  package func renew(
    _ key: NamespacedKey, token: Token, as holder: Holder, deadline: Duration
  ) async throws(StoreError) -> PermitRenewal {
    let reply =
      try await run(
        RedisSemaphoreScripts.heartbeat, key, [token.text, holder.podUID ?? "", holder.text],
        deadline
      ).array ?? []
    if reply.first?.integer == 1 { return .alive }
    return .lost(overLength: .milliseconds(reply.last?.integer ?? 0))
  }

  package func release(
    _ key: NamespacedKey, token: Token, podUID: String?, deadline: Duration
  ) async throws(StoreError) -> Bool {
    do throws(RedisError) {
      return try await release(
        key, token, podUID: podUID, loop: connections.currentIndex,
        timeout: timeout(until: deadline))
    } catch {
      throw failure(error, key)
    }
  }

  private func release(
    _ key: NamespacedKey, _ token: Token, podUID: String?, loop: Int, timeout: Duration
  ) async throws(RedisError) -> Bool {
    let keys = keys(of: key)
    let reply = try await connections[loop].run(
      RedisSemaphoreScripts.release, keys.all,
      [token.text, podUID ?? "", Token.uuid().text, keys.waitQueue.wakeupPrefix], timeout)
    return reply.integer == 1
  }

  package func releaseInBackground(_ key: NamespacedKey, token: Token, podUID: String?) {
    scheduleRelease(key, token: token, podUID: podUID, loop: connections.currentIndex)
  }

  /// Releases a permit in the background.
  ///
  /// - Parameter loop: The event loop that sent the original request. A connection preserves
  ///   order, so the release cannot overtake it.
  private func scheduleRelease(_ key: NamespacedKey, token: Token, podUID: String?, loop: Int) {
    releaser.submit(time: time) { [self] timeout throws(RedisError) in
      if try await release(key, token, podUID: podUID, loop: loop, timeout: timeout) {
        logger.info("permit released in the background", metadata: ["key": "\(key)"])
      }
    }
  }

  // MARK: Wait queue

  package func joinWaitQueue(
    _ key: NamespacedKey, _ waiter: Waiter, as holder: Holder, deadline: Duration
  ) async throws(StoreError) -> (position: QueuePosition, counts: SemaphoreCounts) {
    let fields =
      try await run(
        RedisSemaphoreScripts.joinWaitQueue, key,
        [
          seconds(staleAfter), waiter.id, waiter.arrival.map { String($0) } ?? "", holder.text,
        ], deadline
      ).array ?? []
    guard fields.count == 3 else {
      throw .unavailable(
        key, member: connections[0].address, reason: "joining the wait queue: unexpected reply")
    }
    return (QueuePosition(ahead: fields[0], arrival: fields[1]), SemaphoreCounts(fields[2]))
  }

  package func leaveWaitQueue(
    _ key: NamespacedKey, _ waiter: Waiter, deadline: Duration
  ) async throws(StoreError) {
    _ = try await run(
      RedisSemaphoreScripts.leaveWaitQueue, key, [waiter.id, keys(of: key).waitQueue.wakeupPrefix],
      deadline
    )
  }

  package func watchWaitQueue(
    _ key: NamespacedKey, _ waiter: Waiter, onWakeup: @escaping @Sendable () -> Void
  ) async {
    await connections[0].client.consume(
      list: keys(of: key).waitQueue.wakeupList(of: waiter), onWakeup)
  }

  package func waiters(
    _ key: NamespacedKey, deadline: Duration
  ) async throws(StoreError) -> [Holder] {
    try await run(RedisSemaphoreScripts.waiters, key, [], deadline).holders
  }

  // MARK: Notices

  /// Notices are kept beside the permits, so that a sidecar needs no connection to the lock store.
  package func post(_ notice: Notice, deadline: Duration) async throws(StoreError) {
    let lifetime = String(notice.kind.lifetime.inMilliseconds)
    _ = try await run(RedisSemaphoreScripts.postNotice, on: notice, [lifetime], deadline)
  }

  package func isPosted(_ notice: Notice, deadline: Duration) async throws(StoreError) -> Bool {
    try await run(RedisSemaphoreScripts.readNotice, on: notice, [], deadline).integer == 1
  }

  private func run(
    _ script: RedisScript, on notice: Notice, _ arguments: [String], _ deadline: Duration
  ) async throws(StoreError) -> RESPValue {
    do throws(RedisError) {
      return try await connections[connections.currentIndex].run(
        script, ["\(configuration.keyPrefix)\(notice.storageKey)"], arguments,
        timeout(until: deadline))
    } catch {
      throw failure(error, notice.key)
    }
  }

  // MARK: Reading

  package func counts(
    _ key: NamespacedKey, deadline: Duration
  ) async throws(StoreError) -> SemaphoreCounts {
    SemaphoreCounts(
      try await run(RedisSemaphoreScripts.counts, key, [seconds(staleAfter)], deadline))
  }

  package func permit(
    _ key: NamespacedKey, token: Token, deadline: Duration
  ) async throws(StoreError) -> Permit? {
    let reply = try await run(RedisSemaphoreScripts.permit, key, [token.text], deadline)
    guard let fields = reply.array, fields.count == 2 else { return nil }
    return Permit(token: token.text, holder: fields[1], renewalAge: fields[0])
  }

  /// Reads all permits, one page at a time.
  ///
  /// A permit whose renewal arrives between two pages is read twice. The later entry wins.
  package func permits(
    _ key: NamespacedKey, deadline: Duration
  ) async throws(StoreError) -> [Permit] {
    let pageSize = 1000
    var found: [Token: (score: Double, permit: Permit)] = [:]
    var minimumScore = "-inf"
    var alreadyRead = 0
    while true {
      let reply = try await run(
        RedisSemaphoreScripts.permits, key, [minimumScore, String(alreadyRead), String(pageSize)],
        deadline)
      guard let fields = reply.array, fields.count == 3, let page = fields[0].entries,
        let holders = fields[1].array, let now = fields[2].string.flatMap(Double.init)
      else { break }
      for (entry, holder) in zip(page, holders) {
        let score = entry.value.string.flatMap(Double.init) ?? now
        let permit = Permit(
          token: Token(entry.key.string ?? ""), holder: Holder(reply: holder),
          renewalAge: .seconds(min(max(0, now - score), 1e9)))
        found[permit.token] = (score, permit)
      }
      guard page.count == pageSize, let last = page.last?.value.string else { break }
      let ties = page.reversed().prefix { $0.value.string == last }.count
      alreadyRead = last == minimumScore ? alreadyRead + ties : ties
      minimumScore = last
    }
    return found.values.sorted {
      ($0.score, $0.permit.token.text) < ($1.score, $1.permit.token.text)
    }
    .map(\.permit)
  }

  package func keys(deadline: Duration) async throws(StoreError) -> [NamespacedKey] {
    var keys: Set<NamespacedKey> = []
    do throws(RedisError) {
      for (name, type) in [
        (RedisSemaphoreKeys.queuePrefix, "list"), (RedisSemaphoreKeys.heartbeatPrefix, "zset"),
      ] {
        let prefix = configuration.keyPrefix + name
        let found = try await connections[connections.currentIndex].scanKeys(
          prefix: prefix, type: type, timeout: { timeout(until: deadline) }
        ) { name in
          // Drop bytes, not characters: a combining character would merge with the prefix.
          String(name.utf8.dropFirst(prefix.utf8.count)).flatMap(NamespacedKey.init(parsing:))
        }
        keys.formUnion(found)
      }
    } catch {
      throw failure(error, nil)
    }
    return keys.sortedByName()
  }

  package func check(deadline: Duration) async throws(StoreError) {
    do throws(RedisError) {
      try await RedisStoreCheck.permits(keyPrefix: configuration.keyPrefix)
        .probe(connections[connections.currentIndex], timeout: timeout(until: deadline))
    } catch {
      throw failure(error, nil)
    }
  }

  package func members(deadline: Duration) async -> [StoreMember] {
    let server = connections[connections.currentIndex]
    do throws(RedisError) {
      try await server.ping(timeout: timeout(until: deadline))
      return [StoreMember(name: server.address, failure: nil)]
    } catch {
      return [StoreMember(name: server.address, failure: error.reason)]
    }
  }

  package func findings(deadline: Duration) async -> [StoreFinding] {
    await RedisStoreCheck.permits(keyPrefix: configuration.keyPrefix)
      .findings(of: connections[connections.currentIndex], timeout: deadline - time.now)
  }

  // MARK: Requests

  /// Runs a script on the current event loop's connection.
  private func run(
    _ script: RedisScript, _ key: NamespacedKey, _ arguments: [String], _ deadline: Duration
  ) async throws(StoreError) -> RESPValue {
    do throws(RedisError) {
      return try await connections[connections.currentIndex].run(
        script, keys(of: key).all, arguments, timeout(until: deadline))
    } catch {
      throw failure(error, key)
    }
  }

  private func keys(of key: NamespacedKey) -> RedisSemaphoreKeys {
    RedisSemaphoreKeys(prefix: configuration.keyPrefix, key: key)
  }

  /// The timeout for one command, limited by `deadline`.
  private func timeout(until deadline: Duration) -> Duration {
    min(configuration.commandTimeout, deadline - time.now)
  }

  private func failure(_ error: RedisError, _ key: NamespacedKey?) -> StoreError {
    StoreError(
      error.kind == .cancelled ? .cancelled : .noQuorum, key: key, quorum: 1, members: 1,
      failures: [.init(member: connections[0].address, reason: error.reason)])
  }
}

/// Formats seconds for a script, rounded up to microseconds.
private func seconds(_ duration: Duration) -> String {
  let (seconds, attoseconds) = duration.components
  let microseconds = (attoseconds + 999_999_999_999) / 1_000_000_000_000
  if microseconds == 1_000_000 { return "\(seconds + 1).000000" }
  let digits = String(microseconds)
  return "\(seconds)." + String(repeating: "0", count: 6 - digits.utf8.count) + digits
}

extension SemaphoreCounts {
  /// Decodes the result of the Lua function `counts`.
  fileprivate init(_ reply: RESPValue) {
    let fields = reply.array ?? []
    // Clamp, so that values written by other clients cannot cause an overflow.
    func clampedInteger(_ index: Int) -> Int? {
      index < fields.count ? fields[index].integer.map { Int(min(max($0, 0), 1 << 40)) } : nil
    }
    let token = fields.count == 11 ? fields[7].string : nil
    self.init(
      length: clampedInteger(0), free: clampedInteger(4) ?? 0, inFlight: clampedInteger(5) ?? 0,
      stale: clampedInteger(6) ?? 0,
      waiting: clampedInteger(10) ?? 0,
      oldest: token.map { Permit(token: $0, holder: fields[9], renewalAge: fields[8]) },
      reclaimed: clampedInteger(1) ?? 0, lost: clampedInteger(2) ?? 0,
      overLength: .milliseconds(clampedInteger(3) ?? 0))
  }
}

extension Permit {
  fileprivate init(token: String, holder: RESPValue, renewalAge: RESPValue) {
    self.init(
      token: Token(token), holder: Holder(reply: holder),
      renewalAge: .microseconds(renewalAge.integer ?? 0))
  }
}

extension Holder {
  fileprivate init?(reply: RESPValue) {
    guard let text = reply.string else { return nil }
    self.init(parsing: text)
  }
}
