import Core
package import Logging
package import NIOCore
package import Redis
import Synchronization

/// Locks on N independent Redis servers: the Redlock algorithm
/// (https://redis.io/docs/latest/develop/use/patterns/distributed-locks/) with fencing tokens.
///
/// A lock is granted when a quorum of servers set it for us and its time to live is not used up.
/// Servers are asked in parallel, each within its own short time, and a decision falls as soon as a
/// quorum has made it: a slow or dead server of three changes nothing.
package final class RedlockStore: LockStore {
  package struct Configuration: Sendable {
    /// Goes in front of every key in Redis.
    package var keyPrefix = ""
    /// How long one server may take for one command.
    package var nodeTimeout = Duration.milliseconds(500)
    /// The longest first pause between two attempts that split the vote; doubles up to eight times
    /// that.
    package var retryDelay = Duration.milliseconds(40)

    package init() {}

    /// Longer than any attempt waits for the servers' answers, also one by a process that gives
    /// them more time than this one does.
    var attemptTime: Duration { nodeTimeout * 10 }
  }

  private let configuration: Configuration
  /// The servers, once for each event loop that has connections of its own to them.
  private let lanes: EventLoopLanes<[RedlockNode]>
  private let time: any MonotonicTime
  private let logger: Logger
  private let strayTokens = Mutex(StrayTokens())
  let abandonedTokens = AbandonedTokens()
  private let releaser = BackgroundReleaser(concurrency: 1024)

  /// The servers, by the first lane.
  var nodes: [RedlockNode] { lanes[0] }
  private var quorum: Int { nodes.count / 2 + 1 }

  /// Connections on one event loop: what runs there uses them without a change of thread.
  package struct Lane: Sendable {
    let eventLoop: any EventLoop
    let clients: [RedisClient]

    /// - Parameter clients: one for each server, in the same order in every lane.
    package init(eventLoop: any EventLoop, clients: [RedisClient]) {
      self.eventLoop = eventLoop
      self.clients = clients
    }
  }

  /// - Parameter lanes: at least one; the store runs their clients.
  package init(
    lanes: [Lane], configuration: Configuration = Configuration(),
    time: any MonotonicTime = SystemTime(), logger: Logger
  ) {
    self.configuration = configuration
    self.time = time
    self.logger = logger
    self.lanes = EventLoopLanes(lanes.map { ($0.eventLoop, $0.clients.map(RedlockNode.init)) })
  }

  package func run() async throws {
    let clients = lanes.all.joined().map(\.server.client)
    await releaser.run(clients: clients.map { client in { await client.runUntilCancelled() } })
  }

  // MARK: Acquiring

  package func acquire(
    _ key: NamespacedKey, as holder: Holder, ttl: Duration, waiter: Waiter?, deadline: Duration
  ) async throws(StoreError) -> LockAcquisition {
    var backoff = Backoff(
      initial: configuration.retryDelay, maximum: configuration.retryDelay * 8, jitter: 0.1...1)
    var lastSplit: QuorumTally?
    while true {
      let isCutShort = deadline - time.now < configuration.nodeTimeout
      let (outcome, tally) = await attempt(
        key, as: holder, ttl: ttl, waiter: waiter, deadline: deadline)
      switch outcome {
      case .granted(let lease): return .granted(lease)
      case .taken(let owner): return .taken(owner)
      case .unavailable:
        // The deadline came into the last attempt: what it did not hear says nothing of the servers.
        if let lastSplit, isCutShort, !Task.isCancelled { throw error(.contended, lastSplit, key) }
        throw unavailable(tally, key)
      case .split: lastSplit = isCutShort ? lastSplit ?? tally : tally
      }
      // Contenders that split the vote come back at different times, so that one is alone.
      let delay = backoff.next()
      guard time.now + delay < deadline, (try? await time.sleep(for: delay)) != nil else {
        throw Task.isCancelled ? unavailable(tally, key) : error(.contended, lastSplit ?? tally, key)
      }
    }
  }

  private enum Outcome {
    case granted(LockLease)
    case taken(LockOwnership)
    case split
    case unavailable
  }

  /// One try with a token of its own. What is not granted is given back.
  private func attempt(
    _ key: NamespacedKey, as holder: Holder, ttl: Duration, waiter: Waiter?, deadline: Duration
  ) async -> (Outcome, QuorumTally) {
    let token = Token.random()
    let record = LockRecord(token: token, holder: holder)
    let keys = keys(of: key)
    let start = time.now
    let timeout = timeout(until: deadline)
    let lane = lanes.current
    let tally = await vote(
      on: lane,
      { node throws(RedisError) in
        try await node.acquire(
          keys, record: record, ttl: ttl, waiter: waiter, timeout: timeout)
      }, until: { $0.decision != nil })
    if case .ours? = tally.decision, !Task.isCancelled {
      let fencingToken = await settleFence(
        keys, token: token, tally: tally, ttl: ttl, deadline: deadline)
      let lease = fencingToken.map {
        LockLease(token: token, fencingToken: $0, validUntil: start + ttl.minusClockDrift)
      }
      if let lease, lease.validUntil > time.now { return (.granted(lease), tally) }
    }
    // Servers that said "another's" have nothing of ours, nor have those that nothing was sent to;
    // all others may.
    let unreached = tally.failures.filter { !$0.mayHaveRun }.map(\.node)
    let clean = Set(tally.others.map(\.node) + unreached)
    let doubtful = nodes.indices.filter { !clean.contains($0) }
    // Only locks that are bound to a Pod are found and gone on with.
    if holder.podUID != nil, !doubtful.isEmpty { abandonedTokens.add(token, now: time.now) }
    // Nobody in line is told: a lock that a quorum has not is no lock that became free.
    scheduleRelease(
      key, token: token, podUID: holder.podUID, on: doubtful, lane: lane, isTold: false)
    switch tally.decision {
    case .others(let owner):
      let owner = LockOwnership(
        record: owner.record, timeLeft: owner.timeLeft, isWaiting: owner.isWaiting,
        place: tally.place)
      return (.taken(owner), tally)
    case .split: return (.split, tally)
    case .ours, .unavailable, nil: return (.unavailable, tally)
    }
  }

  /// Makes the greatest counter that any granting server reported the counter of a quorum.
  ///
  /// Why fencing tokens grow: the quorum of the next grant shares a server with this one, and on it
  /// our lock went away only after the counter had reached this token. That needs servers that keep
  /// their data. A server that took the lock late may have a greater counter: then an extension that
  /// knows only the token finds a greater fencing token for the same holder, never a smaller one.
  ///
  /// - Returns: the fencing token, or nil if no quorum could be brought to it in time.
  private func settleFence(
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
          let counter = try await node.raise(
            keys, token: token, to: target, ttl: ttl, timeout: timeout)
          return counter.map { .ours(counter: $0) } ?? .free
        }, until: { tally in tally.ours.count(where: { $0.counter == target }) >= tally.quorum })
      guard raised.ours.count >= quorum else { return nil }
      counters = raised.ours
    }
  }

  // MARK: Wait queue

  package func leaveLine(
    _ key: NamespacedKey, _ waiter: Waiter, deadline: Duration
  ) async throws(StoreError) {
    let keys = keys(of: key)
    let timeout = timeout(until: deadline)
    let tally = await vote { node throws(RedisError) in
        try await node.leaveLine(keys, waiter, timeout: timeout)
        return .free
      }
    if tally.free.count < quorum { throw unavailable(tally, key) }
  }

  package func watchLine(
    _ key: NamespacedKey, _ waiter: Waiter, onTurn: @escaping @Sendable () -> Void
  ) async {
    let list = keys(of: key).line.wake(waiter)
    await withDiscardingTaskGroup { group in
      for node in nodes {
        group.addTask { await node.server.client.takeAll(from: list, onTurn) }
      }
    }
  }

  // MARK: Holding

  /// Also puts the lock onto the servers that do not have it: those that came back empty, and those
  /// where another token stands.
  ///
  /// The latter are there after a server was away while its lock was released, and came back with
  /// it. Left alone, they make the quorum depend on every other server. While a quorum is ours, a
  /// token on a minority can only become a quorum's if its attempt is still being counted while we
  /// let go; when it is known for longer than an attempt takes (``StrayTokens``), it never can.
  /// Then it is replaced, by comparison with exactly the token that was seen: what came there since
  /// stays.
  package func extend(
    _ key: NamespacedKey, _ lease: LockLease.Known, as holder: Holder, ttl: Duration,
    deadline: Duration
  ) async throws(StoreError) -> LockExtension {
    if abandonedTokens.contains(lease.token, now: time.now) {
      // It stands there still: the release was lost, or is under way.
      giveBack(key, token: lease.token, podUID: holder.podUID)
      return .notHeld(nil)
    }
    let record = LockRecord(token: lease.token, holder: holder)
    let podUID = holder.podUID ?? ""
    let keys = keys(of: key)
    let start = time.now
    let timeout = timeout(until: deadline)
    // Waits for every server, within its time: what lost the lock is to get it back.
    let tally = await vote { node throws(RedisError) in
        try await node.extend(
          keys, record: record, podUID: podUID, fencingToken: lease.fencingToken,
          isOpened: lease.isOpened, ttl: ttl, timeout: timeout)
      }
    guard tally.ours.count >= quorum else {
      if tally.isCertainlyNotOurs || tally.majorityOwner != nil {
        return .notHeld(tally.majorityOwner ?? tally.others.first?.owner)
      }
      throw unavailable(tally, key)
    }
    var fencingToken = lease.fencingToken
    if fencingToken == nil {
      fencingToken = await settleFence(
        keys, token: lease.token, tally: tally, ttl: ttl, deadline: deadline)
    }
    let validUntil = start + ttl.minusClockDrift
    guard let fencingToken, validUntil > time.now else { throw unavailable(tally, key) }
    let stale = staleTokens(tally, key, since: start)
    await restore(
      keys, record, podUID: podUID, counter: fencingToken, isOpened: lease.isOpened, ttl: ttl,
      on: tally.free.map { ($0, nil) } + stale, deadline: deadline)
    return .extended(
      LockLease(token: lease.token, fencingToken: fencingToken, validUntil: validUntil))
  }

  /// The servers with another's token, and that token if it can be no quorum's any more. The others
  /// may be votes of attempts that have failed meanwhile: then those servers are free by now.
  private func staleTokens(
    _ tally: QuorumTally, _ key: NamespacedKey, since start: Duration
  ) -> [(node: Int, stale: Token?)] {
    let others = tally.others.map { (node: $0.node, stale: $0.owner.record.token) }
    let settled = strayTokens.withLock {
      $0.see(
        Set(others.map(\.stale)), of: key, start: start, now: time.now,
        settling: configuration.attemptTime)
    }
    return others.map { ($0.node, settled.contains($0.stale) ? $0.stale : nil) }
  }

  /// Puts the lock onto servers that do not have it, so that the quorum does not erode.
  private func restore(
    _ keys: RedlockKeys, _ record: LockRecord, podUID: String, counter: UInt64, isOpened: Bool,
    ttl: Duration, on targets: [(node: Int, stale: Token?)], deadline: Duration
  ) async {
    if targets.isEmpty { return }
    let (nodes, timeout) = (lanes[lanes.current], timeout(until: deadline))
    await withDiscardingTaskGroup { group in
      for (node, stale) in targets {
        group.addTask {
          do throws(RedisError) {
            let isRestored = try await nodes[node].restore(
              keys, record: record, podUID: podUID, counter: counter, isOpened: isOpened,
              replacing: stale, ttl: ttl, timeout: timeout)
            if isRestored, stale != nil {
              self.logger.notice(
                "stale lock replaced on a server",
                metadata: ["node": "\(nodes[node].name)"])
            }
          } catch {
            // The next renewal tries again.
            self.logger.info(
              "lock could not be restored on a server that lost it",
              metadata: ["node": "\(nodes[node].name)", "reason": "\(error.reason)"])
          }
        }
      }
    }
  }

  package func recordOpened(
    _ key: NamespacedKey, token: Token, podUID: String, deadline: Duration
  ) async throws(StoreError) -> Bool {
    let keys = keys(of: key)
    let timeout = timeout(until: deadline)
    let tally = await vote(
      { node throws(RedisError) in
        try await node.recordOpened(keys, token: token, podUID: podUID, timeout: timeout)
          ? .ours(counter: 0) : .free
      }, until: { $0.ours.count >= $0.quorum || $0.isCertainlyNotOurs })
    if tally.ours.count >= quorum { return true }
    if tally.isCertainlyNotOurs { return false }
    throw unavailable(tally, key)
  }

  package func forgetOpened(
    _ key: NamespacedKey, podUID: String, deadline: Duration
  ) async throws(StoreError) {
    let keys = keys(of: key)
    let timeout = timeout(until: deadline)
    let tally = await vote { node throws(RedisError) in
        try await node.forgetOpened(keys, podUID: podUID, timeout: timeout)
        return .free
      }
    // A quorum must have forgotten, or the next look may still find it.
    if tally.free.count < quorum { throw unavailable(tally, key) }
  }

  package func release(
    _ key: NamespacedKey, token: Token, podUID: String?, deadline: Duration
  ) async throws(StoreError) -> Bool {
    let keys = keys(of: key)
    let timeout = timeout(until: deadline)
    let lane = lanes.current
    strayTokens.withLock { $0.forget(key) }
    // Also the servers that seem to fail are asked; a quorum without the lock frees it.
    let tally = await vote(on: lane) { node throws(RedisError) in
        try await node.release(
          keys, token: token, podUID: podUID, isTold: true, timeout: timeout)
          ? .ours(counter: 0) : .free
      }
    if tally.failures.count > nodes.count - quorum { throw unavailable(tally, key) }
    // A server that is away may come back with the lock, which is nobody's then.
    scheduleRelease(key, token: token, podUID: podUID, on: tally.failures.map(\.node), lane: lane)
    return !tally.ours.isEmpty
  }

  package func giveBack(_ key: NamespacedKey, token: Token, podUID: String?) {
    scheduleRelease(key, token: token, podUID: podUID, on: Array(nodes.indices), lane: lanes.current)
  }

  /// - Parameter lane: The connections that carried the original request. A connection preserves
  ///   order, so the release cannot overtake it.
  private func scheduleRelease(
    _ key: NamespacedKey, token: Token, podUID: String?, on indices: [Int], lane: Int,
    wakesWaiter: Bool = true
  ) {
    for index in indices {
      let (node, keys) = (lanes[lane][index], keys(of: key))
      releaser.submit(time: time) { timeout throws(RedisError) in
        _ = try await node.release(
          keys, token: token, podUID: podUID, wakesWaiter: wakesWaiter, timeout: timeout)
      }
    }
  }

  // MARK: Reading

  package func inspect(
    _ key: NamespacedKey, podUID: String?, deadline: Duration
  ) async throws(StoreError) -> LockSnapshot {
    let keys = keys(of: key)
    let timeout = timeout(until: deadline)
    let (observations, tally) = await collect { node throws(RedisError) in
      try await node.inspect(keys, podUID: podUID, timeout: timeout)
    }
    guard observations.count >= quorum else { throw unavailable(tally, key) }
    var owners = QuorumTally(members: nodes.count)
    for (node, observation) in observations {
      owners.add(observation.owner.map { .others($0) } ?? .free, from: node)
    }
    return LockSnapshot(
      owner: owners.majorityOwner,
      fencingToken: observations.map(\.value.counter).max() ?? 0,
      isOpened: observations.contains { $0.value.isOpened },
      // Who has come just now is not known everywhere yet.
      line: observations.map(\.value.line).max { $0.count < $1.count } ?? [])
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
      await check.findings(of: node.server, timeout: timeout)
    }
    return found.sorted { $0.node < $1.node }.flatMap(\.value)
  }

  package func members(deadline: Duration) async -> [StoreMember] {
    let timeout = timeout(until: deadline)
    let (_, tally) = await collect { node throws(RedisError) in try await node.ping(timeout: timeout)
    }
    return nodes.enumerated().map { index, node in
      StoreMember(name: node.name, fault: tally.failures.first { $0.node == index }?.reason)
    }
  }


  // MARK: Requests

  func keys(of key: NamespacedKey) -> RedlockKeys {
    RedlockKeys(prefix: configuration.keyPrefix, key: key)
  }

  /// What is left for one command until `deadline`.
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
      failures: failures.map { .init(member: nodes[$0.node].name, reason: $0.reason) })
  }

  /// Asks all servers at once and counts until `isDecided`.
  /// - Parameter lane: nil: that of the current event loop.
  private func vote(
    on lane: Int? = nil,
    _ request: @escaping @Sendable (RedlockNode) async throws(RedisError) -> RedlockNode.Verdict,
    until isDecided: (QuorumTally) -> Bool = { _ in false }
  ) async -> QuorumTally {
    let nodes = lanes[lane ?? lanes.current]
    var tally = QuorumTally(members: nodes.count)
    if nodes.count == 1 {
      tally.add(await Self.result(of: request, from: nodes[0]), from: 0)
      return tally
    }
    await withTaskGroup(of: (Int, Result<RedlockNode.Verdict, RedisError>).self) { group in
      for (index, node) in nodes.enumerated() {
        group.addTask { (index, await Self.result(of: request, from: node)) }
      }
      for await (node, result) in group {
        tally.add(result, from: node)
        if isDecided(tally) {
          // Those still waiting for an answer give up the answer, not what they sent.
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
    _ result: Result<RedlockNode.Verdict, RedisError>, from node: Int
  ) {
    switch result {
    case .success(let verdict): add(verdict, from: node)
    case .failure(let error):
      add(failure: error.reason, mayHaveRun: error.mayHaveRun, from: node)
    }
  }
}

