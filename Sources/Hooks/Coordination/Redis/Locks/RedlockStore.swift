package import Core
package import Logging
package import NIOCore
package import PodContract
import Redis
import Synchronization

/// Keeps the Pods' distributed locks on independent Redis servers (nodes), using the Redlock
/// algorithm (https://redis.io/docs/latest/develop/use/patterns/distributed-locks/) with fencing
/// tokens.
///
/// A lock is granted when a majority of the servers has set it and its TTL has not run out.
/// Requests go to all servers in parallel with a short timeout, and an acquisition is decided as
/// soon as a majority agrees. One slow or dead server out of three therefore has no effect.
///
/// Each server has its own wait queue. A waiter sends all of them the arrival time that it was
/// first given, so they converge on one order. Until then, simultaneous arrivals may be ordered
/// differently.
///
/// A server that may have lost a Pod's lock in a restart grants it only once it has been up for one expiration.
/// The earlier holder has stopped by then. This is the "delayed restart" of the algorithm's page.
package final class RedlockStore: LockStore {
  /// The settings of a ``RedlockStore``.
  package struct Configuration: Sendable {
    /// The prefix of every key in Redis.
    package var keyPrefix = ""
    /// The timeout for one command on one server. A renewal waits longer if it has to.
    package var nodeTimeout = Duration.milliseconds(500)
    /// The initial backoff after a split vote. It doubles up to eight times this value, with
    /// jitter.
    package var retryDelay = Duration.milliseconds(40)
    /// An attempt to acquire a lock that takes longer is not granted, because another process may
    /// have replaced its votes. It must be the same in all processes.
    package var maximumAttemptDuration = Duration.seconds(5)
    /// Whether a server that may have lost its data delays new holders. Turn it off only for locks that may
    /// be granted twice.
    package var pausesAfterRestart = true

    package init() {}
  }

  private let configuration: Configuration
  /// One set of connections for each event loop.
  private let connections: PerEventLoop<[RedlockNode]>
  private let time: any TimeSource
  private let logger: Logger
  private let strayTokens = Mutex(StrayTokens())
  private let releaser = BackgroundReleaser(concurrency: 1024)

  /// The servers, through the first event loop's connections.
  var nodes: [RedlockNode] { connections[0] }
  private var quorum: Int { nodes.count / 2 + 1 }

  /// Creates a store.
  ///
  /// - Parameters:
  ///   - perEventLoop: For at least one event loop, a client of each server, always in the same
  ///     order. Tasks on that loop use them without a thread hop. ``run()`` runs them.
  ///   - configuration: The key prefix and the time limits.
  ///   - time: The clock that deadlines and grants refer to.
  ///   - logger: Receives the results of repairs on single servers.
  package init(
    clients perEventLoop: [(eventLoop: any EventLoop, clients: [some RedisConnection])],
    configuration: Configuration = Configuration(),
    time: any TimeSource = SystemTime(), logger: Logger
  ) {
    self.configuration = configuration
    self.time = time
    self.logger = logger
    let persistence = perEventLoop[0].clients.map { _ in RedisPersistence() }
    self.connections = PerEventLoop(
      perEventLoop.map { eventLoop, clients in
        (eventLoop, zip(clients, persistence).map { RedlockNode(client: $0, persistence: $1) })
      })
  }

  package func run() async throws {
    let clients = connections.all.joined().map(\.server.client)
    await releaser.run(clients: clients.map { client in { await client.runUntilCancelled() } })
  }

  // MARK: Acquiring

  package func acquire(
    _ key: NamespacedKey, as holder: Holder, ttl: Duration, waiter: Waiter?, deadline: Duration
  ) async throws(StoreError) -> LockAcquisition {
    try await acquire(key, as: holder, ttl: ttl, expiration: ttl, waiter: waiter, deadline)
  }

  package func claim(
    _ key: NamespacedKey, as holder: Holder, _ terms: ClaimTerms, deadline: Duration
  ) async throws(StoreError) -> LockAcquisition {
    try await acquire(
      key, as: holder, ttl: terms.lifetime, expiration: terms.expiration, waiter: nil, deadline)
  }

  /// - Parameter expiration: For how long an earlier holder may still run after the loss of its lock.
  private func acquire(
    _ key: NamespacedKey, as holder: Holder, ttl: Duration, expiration: Duration, waiter: Waiter?,
    _ deadline: Duration
  ) async throws(StoreError) -> LockAcquisition {
    // Notices and the election have namespaces that no Pod can have, and may be granted twice.
    let pauses = configuration.pausesAfterRestart && !key.namespace.hasPrefix("_")
    var backoff = Backoff(
      initial: configuration.retryDelay, maximum: configuration.retryDelay * 8, jitter: 0.1...1)
    var lastSplit: QuorumTally?
    var checked: Set<Int> = []
    while true {
      let isNearDeadline = deadline - time.now < configuration.nodeTimeout
      let (outcome, tally) = await attempt(
        key, as: holder, ttl: ttl, waiter: waiter, uptime: pauses ? expiration : nil,
        deadline: deadline)
      if case .decided(.granted(let grant)) = outcome { return .granted(grant) }
      // Each attempt can hear from other servers.
      let paused = Set(tally.others.filter { $0.owner.pauseReason != nil }.map(\.node))
      if !paused.isSubset(of: checked) {
        checked.formUnion(paused)
        await checkPersistence(deadline: deadline)
        if paused.contains(where: { nodes[$0].persistence.durableRunID != nil }) { continue }
      }
      switch outcome {
      case .decided(let result): return result
      case .unavailable:
        // The deadline shortened this attempt, so its timeouts say nothing about the servers.
        if let lastSplit, isNearDeadline, !Task.isCancelled {
          throw error(.contended, lastSplit, key)
        }
        throw unavailable(tally, key)
      case .split: lastSplit = isNearDeadline ? lastSplit ?? tally : tally
      }
      // Jitter separates the contenders that split the vote.
      let delay = backoff.next()
      guard time.now + delay < deadline, (try? await time.sleep(for: delay)) != nil else {
        throw Task.isCancelled
          ? unavailable(tally, key) : error(.contended, lastSplit ?? tally, key)
      }
    }
  }

  /// Reads the settings of the servers that have restarted. One that fails keeps delaying new holders.
  private func checkPersistence(deadline: Duration) async {
    let timeout = timeout(until: deadline)
    _ = await collect { node throws(RedisError) in
      try await node.persistence.check(node.server.client, timeout: timeout)
    }
  }

  private enum Outcome {
    case decided(LockAcquisition)
    case split
    case unavailable
  }

  /// Makes one attempt with a new token, and releases it in the background unless it is granted.
  private func attempt(
    _ key: NamespacedKey, as holder: Holder, ttl: Duration, waiter: Waiter?, uptime: Duration?,
    deadline: Duration
  ) async -> (Outcome, QuorumTally) {
    let token = Token.random()
    let record = LockRecord(token: token, holder: holder)
    let keys = keys(of: key)
    let start = time.now
    let timeout = timeout(until: deadline)
    let loop = connections.currentIndex
    let tally = await vote(
      on: loop,
      { node throws(RedisError) in
        try await node.acquire(
          keys, record: record, ttl: ttl, waiter: waiter, uptime: uptime, timeout: timeout)
      }, until: { $0.decision != nil })
    if case .ours? = tally.decision, !Task.isCancelled {
      let fencingToken = await agreeOnFencingToken(
        keys, token: token, tally: tally, ttl: ttl, deadline: deadline)
      let grant = fencingToken.map {
        LockGrant(token: token, fencingToken: $0, validUntil: start + ttl.minusClockDrift)
      }
      let limit = min(ttl, configuration.maximumAttemptDuration).minusClockDrift
      if let grant, time.now - start < limit { return (.decided(.granted(grant)), tally) }
    }
    // Any server may hold the token, unless it reported another owner or never got the request.
    let unreached = tally.failures.filter { !$0.mayHaveRun }.map(\.node)
    let clean = Set(tally.others.map(\.node) + tally.outdated + unreached)
    let possiblyLocked = nodes.indices.filter { !clean.contains($0) }
    // Do not wake a waiter. A token without a quorum never held the lock, so nothing becomes free.
    scheduleRelease(
      key, token: token, podUID: holder.podUID, on: possiblyLocked, loop: loop, wakesWaiter: false)
    switch tally.decision {
    case .others(let owner):
      var taken = LockOwnership(
        record: owner.record, timeLeft: owner.timeLeft, isWaiting: owner.isWaiting,
        position: tally.position)
      taken.pauseReason = owner.pauseReason
      return (.decided(.taken(taken)), tally)
    case .outdated: return (.decided(.outdated), tally)
    case .split: return (.split, tally)
    case .ours, .unavailable, nil: return (.unavailable, tally)
    }
  }

  /// Raises the counters of a quorum to the greatest one that a granting server reported.
  ///
  /// This is why fencing tokens increase: the next grant's quorum shares a server with this one,
  /// and that server's counter reached this token before the lock was removed. It requires servers
  /// that keep their data. A server that took the lock late may have a greater counter, so an
  /// extension that knows only the token may find a greater fencing token, but never a smaller one.
  ///
  /// - Returns: The fencing token, or nil if no quorum reached it in time.
  private func agreeOnFencingToken(
    _ keys: RedlockKeys, token: Token, tally: QuorumTally, ttl: Duration, deadline: Duration
  ) async -> UInt64? {
    var counters = tally.ours
    while true {
      let target = counters.reduce(0) { max($0, $1.counter) }
      if counters.count(where: { $0.counter == target }) >= quorum { return target }
      let timeout = timeout(until: deadline)
      guard timeout > .zero, !Task.isCancelled else { return nil }
      let raised = await vote(
        { node throws(RedisError) in
          let counter = try await node.raiseCounter(
            keys, token: token, to: target, ttl: ttl, timeout: timeout)
          return counter.map { .ours(counter: $0) } ?? .free
        }, until: { tally in tally.ours.count(where: { $0.counter == target }) >= tally.quorum })
      guard raised.ours.count >= quorum else { return nil }
      counters = raised.ours
    }
  }

  // MARK: Wait queue

  package func joinWaitQueue(
    _ key: NamespacedKey, _ waiter: Waiter, as holder: Holder, deadline: Duration
  ) async throws(StoreError) -> (position: QueuePosition, isFree: Bool) {
    let keys = keys(of: key)
    let timeout = timeout(until: deadline)
    let tally = await vote { node throws(RedisError) in
      try await node.joinWaitQueue(keys, waiter, as: holder, timeout: timeout)
    }
    guard tally.others.count >= quorum, let position = tally.position else {
      throw unavailable(tally, key)
    }
    return (position, tally.others.count(where: \.owner.isWaiting) >= quorum)
  }

  package func leaveWaitQueue(
    _ key: NamespacedKey, _ waiter: Waiter, deadline: Duration
  ) async throws(StoreError) {
    let keys = keys(of: key)
    let timeout = timeout(until: deadline)
    let tally = await vote { node throws(RedisError) in
      try await node.leaveWaitQueue(keys, waiter, timeout: timeout)
      return .free
    }
    if tally.free.count < quorum { throw unavailable(tally, key) }
  }

  package func watchWaitQueue(
    _ key: NamespacedKey, _ waiter: Waiter, onWakeup: @escaping @Sendable () -> Void
  ) async {
    let list = keys(of: key).waitQueue.wakeupList(of: waiter)
    await withDiscardingTaskGroup { group in
      for node in nodes {
        group.addTask { await node.server.client.consume(list: list, onWakeup) }
      }
    }
  }

  // MARK: Holding

  /// Renews the lock, and restores it on servers that restarted empty or hold a stale token.
  ///
  /// A stale token remains when a server was unavailable during a release, and would make the
  /// quorum depend on every other server. A minority token can still gain a quorum only if its
  /// attempt is in progress while this holder releases. It is therefore replaced only after it has
  /// been seen for longer than an attempt takes, and only if the server still has exactly that
  /// token.
  package func renew(
    _ key: NamespacedKey, _ grant: LockGrant.Reference, as holder: Holder, ttl: Duration,
    deadline: Duration
  ) async throws(StoreError) -> LockRenewal {
    let record = LockRecord(token: grant.token, holder: holder)
    let keys = keys(of: key)
    let start = time.now
    func request(
      timeout: Duration, until isDecided: (QuorumTally) -> Bool = { _ in false }
    ) async -> QuorumTally {
      await vote(
        { node throws(RedisError) in
          try await node.renew(
            keys, record: record, fencingToken: grant.fencingToken, ttl: ttl, timeout: timeout)
        }, until: isDecided)
    }
    // Wait for every server, to find the ones that lost the lock.
    var tally = await request(timeout: timeout(until: deadline))
    // If those that timed out decide, they may only be slow, and get the rest of the time.
    if !tally.decidesOwnership, time.now - start >= configuration.nodeTimeout, time.now < deadline,
      !Task.isCancelled
    {
      tally = await request(timeout: deadline - time.now) {
        $0.decidesOwnership || $0.decision != nil
      }
    }
    guard tally.ours.count >= quorum else {
      if tally.decidesOwnership {
        return .notHeld(tally.majorityOwner ?? tally.others.first?.owner)
      }
      throw unavailable(tally, key)
    }
    var fencingToken = grant.fencingToken
    if fencingToken == nil {
      fencingToken = await agreeOnFencingToken(
        keys, token: grant.token, tally: tally, ttl: ttl, deadline: deadline)
    }
    let validUntil = start + ttl.minusClockDrift
    guard let fencingToken, validUntil > time.now else { throw unavailable(tally, key) }
    let stale = staleTokens(tally, key, since: start)
    await restore(
      keys, record, counter: fencingToken, ttl: ttl, on: tally.free.map { ($0, nil) } + stale,
      deadline: deadline)
    return .renewed(
      LockGrant(token: grant.token, fencingToken: fencingToken, validUntil: validUntil))
  }

  /// Returns the servers that hold another token, with that token if it is safe to replace. The
  /// rest may be votes of attempts that have failed since, in which case the server is now free.
  private func staleTokens(
    _ tally: QuorumTally, _ key: NamespacedKey, since start: Duration
  ) -> [(node: Int, stale: Token?)] {
    let others = tally.others.map { (node: $0.node, stale: $0.owner.record.token) }
    let replaceable = strayTokens.withLock {
      $0.observe(
        Set(others.map(\.stale)), of: key, start: start, now: time.now,
        minimumAge: configuration.maximumAttemptDuration)
    }
    return others.map { ($0.node, replaceable.contains($0.stale) ? $0.stale : nil) }
  }

  /// Writes the lock to servers that lack it, so that the quorum does not erode.
  private func restore(
    _ keys: RedlockKeys, _ record: LockRecord, counter: UInt64, ttl: Duration,
    on targets: [(node: Int, stale: Token?)], deadline: Duration
  ) async {
    if targets.isEmpty { return }
    let nodes = connections[connections.currentIndex]
    let timeout = timeout(until: deadline)
    await withDiscardingTaskGroup { group in
      for (node, stale) in targets {
        group.addTask {
          do throws(RedisError) {
            let isRestored = try await nodes[node].restore(
              keys, record: record, counter: counter, replacing: stale, ttl: ttl, timeout: timeout)
            if isRestored, stale != nil {
              self.logger.notice(
                "stale lock replaced on a server",
                metadata: ["node": "\(nodes[node].address)"])
            }
          } catch {
            // The next renewal tries again.
            self.logger.info(
              "lock could not be restored on a server that lost it",
              metadata: ["node": "\(nodes[node].address)", "reason": "\(error.reason)"])
          }
        }
      }
    }
  }

  package func release(
    _ key: NamespacedKey, token: Token, podUID: String?, deadline: Duration
  ) async throws(StoreError) -> Bool {
    let keys = keys(of: key)
    let timeout = timeout(until: deadline)
    let loop = connections.currentIndex
    strayTokens.withLock { $0.forget(key) }
    // Send to all servers, even failing ones. The lock is free once a quorum has deleted it.
    let tally = await vote(on: loop) { node throws(RedisError) in
      try await node.release(
        keys, token: token, podUID: podUID, wakesWaiter: true, timeout: timeout)
        ? .ours(counter: 0) : .free
    }
    if tally.failures.count > nodes.count - quorum { throw unavailable(tally, key) }
    // An unavailable server may come back with the lock, so keep trying it in the background.
    scheduleRelease(key, token: token, podUID: podUID, on: tally.failures.map(\.node), loop: loop)
    return !tally.ours.isEmpty
  }

  package func releaseInBackground(_ key: NamespacedKey, token: Token, podUID: String?) {
    scheduleRelease(
      key, token: token, podUID: podUID, on: Array(nodes.indices), loop: connections.currentIndex)
  }

  /// Releases the lock on some servers in the background.
  ///
  /// - Parameter loop: The event loop that sent the original request. A connection preserves
  ///   order, so the release cannot overtake it.
  private func scheduleRelease(
    _ key: NamespacedKey, token: Token, podUID: String?, on indices: [Int], loop: Int,
    wakesWaiter: Bool = true
  ) {
    for index in indices {
      let node = connections[loop][index]
      let keys = keys(of: key)
      releaser.submit(time: time) { timeout throws(RedisError) in
        _ = try await node.release(
          keys, token: token, podUID: podUID, wakesWaiter: wakesWaiter, timeout: timeout)
      }
    }
  }

  // MARK: Reading

  package func inspect(
    _ key: NamespacedKey, deadline: Duration
  ) async throws(StoreError) -> LockSnapshot {
    let keys = keys(of: key)
    let timeout = timeout(until: deadline)
    let (snapshots, tally) = await collect { node throws(RedisError) in
      try await node.inspect(keys, timeout: timeout)
    }
    guard snapshots.count >= quorum else { throw unavailable(tally, key) }
    var owners = tally
    for (node, snapshot) in snapshots {
      owners.add(snapshot.owner.map { .others($0) } ?? .free, from: node)
    }
    guard owners.majorityOwner != nil || owners.hasCertainlyNoOwner else {
      throw error(.ownerUnknown, tally, key)
    }
    // A waiter may be known to only one of these servers. The longest queue gives the order.
    let queues = snapshots.map(\.value.waiters).sorted { $0.count > $1.count }
    var waiters = queues[0]
    for queue in queues.dropFirst() {
      let known = Set(waiters.map(\.podUID))
      waiters += queue.filter { !known.contains($0.podUID) }
    }
    return LockSnapshot(
      owner: owners.majorityOwner, fencingToken: snapshots.map(\.value.counter).max() ?? 0,
      waiters: waiters)
  }

  package func check(deadline: Duration) async throws(StoreError) {
    let timeout = timeout(until: deadline)
    let check = RedisStoreCheck.locks(keyPrefix: configuration.keyPrefix)
    let tally = await vote(
      { node throws(RedisError) in
        try await check.probe(node.server, timeout: timeout)
        return .free
      }, until: { $0.free.count >= $0.quorum })
    if tally.free.count < quorum { throw unavailable(tally, nil) }
  }

  package func keys(deadline: Duration) async throws(StoreError) -> [NamespacedKey] {
    let prefix = configuration.keyPrefix
    let (found, tally) = await collect { node throws(RedisError) in
      try await node.server.scanKeys(
        prefix: prefix, type: "string", timeout: { self.timeout(until: deadline) }
      ) { RedlockKeys.lockKey(of: $0, prefix: prefix) }
    }
    guard found.count >= quorum else { throw unavailable(tally, nil) }
    return Set(found.flatMap(\.value)).sortedByName()
  }

  package func findings(deadline: Duration) async -> [StoreFinding] {
    let check = RedisStoreCheck.locks(keyPrefix: configuration.keyPrefix)
    let timeout = deadline - time.now
    let (found, _) = await collect { node throws(RedisError) in
      await check.findings(
        of: node.server, needsUptime: self.configuration.pausesAfterRestart, timeout: timeout)
    }
    return found.sorted { $0.node < $1.node }.flatMap(\.value)
  }

  package func members(deadline: Duration) async -> [StoreMember] {
    let timeout = timeout(until: deadline)
    let (_, tally) = await collect { node throws(RedisError) in
      try await node.server.ping(timeout: timeout)
    }
    return nodes.enumerated().map { index, node in
      StoreMember(name: node.address, failure: tally.failures.first { $0.node == index }?.reason)
    }
  }

  // MARK: Requests

  func keys(of key: NamespacedKey) -> RedlockKeys {
    RedlockKeys(prefix: configuration.keyPrefix, key: key)
  }

  /// The timeout for one command, limited by `deadline`.
  private func timeout(until deadline: Duration) -> Duration {
    min(configuration.nodeTimeout, deadline - time.now)
  }

  private func unavailable(_ tally: QuorumTally, _ key: NamespacedKey?) -> StoreError {
    error(Task.isCancelled ? .cancelled : .noQuorum, tally, key)
  }

  private func error(
    _ kind: StoreError.Kind, _ tally: QuorumTally, _ key: NamespacedKey?
  ) -> StoreError {
    let failures = tally.failures.sorted { $0.node < $1.node }
    return StoreError(
      kind, key: key, quorum: quorum, members: nodes.count,
      failures: failures.map { .init(member: nodes[$0.node].address, reason: $0.reason) })
  }

  /// Sends a request to all servers in parallel and counts their votes until `isDecided`.
  ///
  /// - Parameter loop: The index of the event loop to send on, or nil for the current one.
  private func vote(
    on loop: Int? = nil,
    _ request: @escaping @Sendable (RedlockNode) async throws(RedisError) -> RedlockNode.Vote,
    until isDecided: (QuorumTally) -> Bool = { _ in false }
  ) async -> QuorumTally {
    let nodes = connections[loop ?? connections.currentIndex]
    var tally = QuorumTally(members: nodes.count)
    if nodes.count == 1 {
      tally.add(await Self.result(of: request, from: nodes[0]), from: 0)
      return tally
    }
    await withTaskGroup(of: (Int, Result<RedlockNode.Vote, RedisError>).self) { group in
      for (index, node) in nodes.enumerated() {
        group.addTask { (index, await Self.result(of: request, from: node)) }
      }
      for await (node, result) in group {
        tally.add(result, from: node)
        if isDecided(tally) {
          // Cancelling abandons the outstanding responses. The commands still run.
          group.cancelAll()
          break
        }
      }
    }
    return tally
  }

  /// Sends a request to all servers and waits for all of them. The tally holds only the failures.
  private func collect<Value: Sendable>(
    _ request: @escaping @Sendable (RedlockNode) async throws(RedisError) -> Value
  ) async -> (values: [(node: Int, value: Value)], tally: QuorumTally) {
    var values: [(node: Int, value: Value)] = []
    var tally = QuorumTally(members: nodes.count)
    await withTaskGroup(of: (Int, Result<Value, RedisError>).self) { group in
      for (index, node) in nodes.enumerated() {
        group.addTask { (index, await Self.result(of: request, from: node)) }
      }
      for await (node, result) in group {
        switch result {
        case .success(let value): values.append((node, value))
        case .failure(let error): tally.add(failure: error.reason, from: node)
        }
      }
    }
    return (values, tally)
  }

  private static func result<Value>(
    of request: @Sendable (RedlockNode) async throws(RedisError) -> Value, from node: RedlockNode
  ) async -> Result<Value, RedisError> {
    do throws(RedisError) {
      return .success(try await request(node))
    } catch {
      return .failure(error)
    }
  }
}

extension QuorumTally {
  fileprivate mutating func add(
    _ result: Result<RedlockNode.Vote, RedisError>, from node: Int
  ) {
    switch result {
    case .success(let vote): add(vote, from: node)
    case .failure(let error):
      add(failure: error.reason, mayHaveRun: error.mayHaveRun, from: node)
    }
  }
}
