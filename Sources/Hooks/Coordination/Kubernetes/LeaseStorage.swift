import Core
import CoreMetrics
import Kubernetes
import Logging
import Metrics
package import PodContract
import Synchronization

/// Keeps the state of each lock or semaphore in one Kubernetes Lease.
///
/// Every change is a compare-and-swap on the Lease's UID and resource version. It starts from the
/// cached Lease, so a renewal usually costs one request. A result that changes nothing is confirmed
/// by a consistent read. Expiry is measured by observation, on this process's monotonic clock.
///
/// A namespace whose Leases have reached their limit can renew, hand over and release, but add
/// nothing.
///
/// ``run()`` watches the Leases, releases in the background, and deletes unused Leases.
package final class LeaseStorage<State: LeaseState>: StateStorage {
  private typealias Entry = LeaseCache<State>.Entry

  private static var memberName: String { "Kubernetes API" }
  private static var cleanUpInterval: Duration { .seconds(2) }
  /// Bounds the delay that a broken watch can cause.
  private static var recentAge: Duration { .seconds(5) }
  /// About the longest write that a renewal has time for.
  private static var slowWrite: Duration { .milliseconds(2500) }
  /// Each handover wakes all waiters. Only so many of them, from the front, are worth a read.
  private static var frontOfQueue: Int { 4 }
  private static var probeInterval: Duration { .seconds(2) }
  /// The delays after repeated conflicts with other replicas.
  private static var backoff: Backoff {
    Backoff(.milliseconds(2) ... .milliseconds(50), jitter: 0.5...1)
  }

  let apiServer: KubernetesClient
  let client: LeaseClient
  let configuration: LeaseStoreConfiguration
  let layout: LeaseLayout<State>
  let cache: LeaseCache<State>
  private let time: any TimeSource
  private let logger: Logger
  private let releaser = BackgroundReleaser(concurrency: 8)
  private let turns: WriteTurns
  /// Until when writes count as slow, unless a fast one succeeds.
  private let slowUntil = Mutex<Duration?>(nil)
  private let hasCheckedWrite = Atomic(false)
  private let outages = Mutex(OutageTracker())
  private let errors = Counter(label: "lock_store_errors_total", dimensions: [("node", "leases")])
  private let durations = Timer(
    label: "lock_store_duration_seconds", dimensions: [("node", "leases")])

  init(
    _ client: KubernetesClient, _ configuration: LeaseStoreConfiguration, time: any TimeSource,
    logger: Logger
  ) {
    apiServer = client
    self.client = LeaseClient(
      client, namespace: configuration.namespace,
      label: "\(LeaseLayout<State>.label)=\(State.kind)")
    self.configuration = configuration
    layout = LeaseLayout(keyPrefix: configuration.keyPrefix)
    cache = LeaseCache(layout: layout, time: time)
    turns = WriteTurns(time: time)
    self.time = time
    self.logger = logger
  }

  // MARK: Changing

  package func update<Result: Sendable>(
    _ key: NamespacedKey, allowsCached: Bool, deadline: Duration,
    _ change: @escaping StateChange<State, Result>,
    undo: @escaping @Sendable (Result) -> StateChange<State, Bool>?
  ) async throws(StoreError) -> Result {
    var deadline = deadline
    if allowsCached, let entry = cache[key] {
      let (state, result) = apply(change, to: entry)
      if state == entry.state { return result }
      // While writes are slow, one conflict can cost a holder its lock. So waiters give up early,
      // and then stop trying, because a slow etcd also stores a write that was abandoned.
      if state.competesWithHolders(of: entry.state) {
        if let end = slowUntil.withLock({ $0 }), time.now < end {
          throw .unavailable(
            key, member: Self.memberName, reason: "writes are slow, and holders go first")
        }
        deadline = min(deadline, time.now + HedgedRequest.hedgeTimeout)
      }
    }
    return try await request(key, deadline: deadline) {
      try await self.compareAndSwap(key, change) { result in
        if let revert = undo(result) { self.schedule(key, revert, alwaysWrites: true) }
      }
    }
  }

  package func updateInBackground(
    _ key: NamespacedKey, _ change: @escaping StateChange<State, Bool>
  ) {
    schedule(key, change, alwaysWrites: false)
  }

  private func schedule(
    _ key: NamespacedKey, _ change: @escaping StateChange<State, Bool>, alwaysWrites: Bool
  ) {
    // Counted from now, so that an outage leaves no backlog.
    let deadline = time.now + BackgroundReleaser.timeout
    releaser.submit { [self] in
      while time.now < deadline {
        let result = try? await request(key, deadline: deadline) {
          try await self.compareAndSwap(key, alwaysWrites: alwaysWrites, change)
        }
        guard result == nil, (try? await time.sleep(for: .milliseconds(200))) != nil else { return }
      }
    }
  }

  /// Applies a change, and starts over after each conflict until the task is cancelled.
  ///
  /// - Parameters:
  ///   - alwaysWrites: Also writes an unchanged state, so that an earlier write that is still in
  ///     transit fails.
  ///   - onUnknownOutcome: Called with the result if its write failed but may have been stored.
  private func compareAndSwap<Result: Sendable>(
    _ key: NamespacedKey, alwaysWrites: Bool = false, _ change: StateChange<State, Result>,
    onUnknownOutcome: (Result) -> Void = { _ in }
  ) async throws -> Result {
    let turn = try await turns.begin(for: key)
    defer { turns.end(turn, for: key) }
    var backoff = Self.backoff
    var entry = cache[key]
    var isCurrent = false
    var firstRead: Entry?
    while true {
      let old = entry?.state ?? State()
      let (new, result) = apply(change, to: entry)
      // A slow etcd also stores abandoned renewals, and one of them could win every conflict. What
      // was stored after this call's first read is as recent as its own write would be.
      if let firstRead, let entry, entry.lease.version > firstRead.lease.version,
        old.hasRenewals(of: new, since: firstRead.state)
      {
        return result
      }
      if new == old, !alwaysWrites || entry == nil {
        if isCurrent { return result }
      } else if isFull(key), entry == nil || new.entryCount > old.entryCount {
        if isCurrent { throw namespaceFull(key) }
      } else if let lease = entry?.lease {
        var next = try layout.writing(new, of: key, to: lease)
        if new == old { next.annotations[LeaseLayout<State>.nonceAnnotation] = Token.random().text }
        do throws(KubernetesError) {
          try await write(next, of: key)
          return result
        } catch  where error.kind != .conflict && error.kind != .notFound {
          if error.kind != .tooManyRequests, error.kind != .forbidden { onUnknownOutcome(result) }
          throw error
        } catch {
          if isCurrent { try await time.sleep(for: backoff.next()) }
        }
      } else if let created = try await createEmpty(key) {
        entry = created
        isCurrent = true
        continue
      }
      entry = try await fetch(key)
      firstRead = firstRead ?? entry
      isCurrent = true
    }
  }

  private func isFull(_ key: NamespacedKey) -> Bool {
    key.isTenantKey && cache.bytes(of: key.namespace) >= configuration.bytesPerNamespace
  }

  private func namespaceFull(_ key: NamespacedKey) -> StoreError {
    let bytes = configuration.bytesPerNamespace
    let limit = "\(bytes / LeaseStoreConfiguration.minimumLeaseBytes) Leases or \(bytes >> 10) KiB"
    return StoreError(.namespaceFull(limit: limit), key: key, quorum: 1, members: 1)
  }

  private func write(_ lease: KubernetesLease, of key: NamespacedKey) async throws(KubernetesError)
  {
    let start = time.now
    defer {
      let now = time.now
      if now - start >= Self.slowWrite { slowUntil.withLock { $0 = now + HedgedRequest.timeout } }
    }
    let written = try await client.update(lease)
    // Only a fast write ends an outage. Reads and slow writes can work while renewals fail.
    if time.now - start < Self.slowWrite {
      outages.withLock { $0.recordSuccess(now: time.now, latency: time.now - start) }
      slowUntil.withLock { $0 = nil }
    }
    if lease.isTerminating, lease.finalizers.isEmpty {
      // The API server has deleted the Lease instead of storing it.
      cache.remove(key, upTo: written.version)
    } else {
      _ = try cache.insert(written, for: key)
    }
  }

  /// Creates a key's Lease, or returns nil if it exists.
  ///
  /// A Lease starts empty. So the first holder's fencing token can be based on its version, and a
  /// delayed request cannot create a held one.
  private func createEmpty(_ key: NamespacedKey) async throws(KubernetesError) -> Entry? {
    let lease = try layout.writing(State(), of: key, to: .init(name: layout.name(of: key)))
    do throws(KubernetesError) {
      return try cache.insert(await client.create(lease), for: key)
    } catch {
      guard error.kind == .conflict else { throw error }
      return nil
    }
  }

  private func apply<Result>(
    _ change: StateChange<State, Result>, to entry: Entry?
  ) -> (State, Result) {
    var state = entry?.state ?? State()
    let context = context
    let result = change(&state, context)
    state.updateLivenessCheck(context)
    return (state, result)
  }

  private var context: ChangeContext {
    ChangeContext(
      now: time.now, unixMilliseconds: time.unixMilliseconds, version: cache.highestVersion,
      waiterLifetime: configuration.waiterLifetime,
      livenessCheckTimeout: configuration.livenessCheckTimeout,
      maximumWaiters: LeaseStoreConfiguration.maximumWaiters,
      maximumPermits: LeaseStoreConfiguration.maximumPermits,
      maximumTombstones: LeaseStoreConfiguration.maximumPermits,
      outages: outages.withLock { $0.recent(now: time.now) })
  }

  // MARK: Reading

  package func read(_ key: NamespacedKey, deadline: Duration) async throws(StoreError) -> State {
    try await request(key, deadline: deadline) {
      try await self.fetch(key).map(self.displayedState) ?? State()
    }
  }

  package func readRecent(
    _ key: NamespacedKey, deadline: Duration
  ) async throws(StoreError) -> State {
    if !configuration.isOneShot, let state = watchedState(key) { return state }
    return try await read(key, deadline: deadline)
  }

  package var observesRenewals: Bool { !configuration.isOneShot }

  /// A waiter's watch and its requests can reach different replicas, and the one that woke it can be
  /// some milliseconds ahead of this one.
  package func catchUp(_ key: NamespacedKey, for waiter: Waiter, deadline: Duration) async {
    guard waiter.wasWoken == true, let state = cache[key]?.state,
      state.nextInQueue?.contains(waiter.id) != true,
      state.waiterIDs.prefix(Self.frontOfQueue).contains(waiter.id)
    else { return }
    // During an outage, the cache must still answer in time.
    _ = try? await time.withDeadline(time.now + (deadline - time.now) / 3) {
      try await self.fetch(key)
    }
  }

  package var isCurrent: Bool { cache.lastEventAt.map { time.now - $0 < Self.recentAge } ?? false }

  /// Returns the cached state, unless both its Lease and the watch have been silent for a while.
  func watchedState(_ key: NamespacedKey) -> State? {
    guard let entry = cache[key] else { return nil }
    let confirmedAt = max(entry.confirmedAt, cache.lastEventAt ?? entry.confirmedAt)
    return time.now - confirmedAt < Self.recentAge ? entry.state : nil
  }

  package var traits: StoreTraits { .leases }
  package var watch: (any LeaseWatch)? { self }
  package var directAccess: (any DirectLeaseAccess)? { self }

  package func cached(_ key: NamespacedKey) -> State? { cache[key]?.state }

  package func readAll(deadline: Duration) async throws(StoreError) -> [NamespacedKey: State] {
    let leases = try await request(nil, deadline: deadline) { try await self.client.list() }
    var states: [NamespacedKey: State] = [:]
    for lease in leases {
      // An unreadable Lease must not hide the others.
      guard let key = layout.key(of: lease) else { continue }
      states[key] = try? displayedState(cache.insert(lease, for: key))
    }
    return states
  }

  /// Also wakes the waiter when a holder expires, and then every second until nothing is free. So
  /// waiters answer a liveness check, although they do not poll.
  package func watch(
    _ key: NamespacedKey, _ waiter: Waiter, onWakeup: @escaping @Sendable () -> Void
  ) async {
    let change = WakeupSignal()
    var timeUntilFree: Duration { cache[key]?.state.freeAt.map { $0 - time.now } ?? .zero }
    await withDiscardingTaskGroup { [cache] group in
      group.addTask {
        await cache.wakeups.watch(key, waiter, state: { cache[key]?.state }) {
          onWakeup()
          change.signal()
        }
      }
      while !Task.isCancelled {
        let delay = timeUntilFree > .zero ? timeUntilFree : .seconds(1)
        let due = time.now + delay
        try? await change.wait(timeout: delay, time: time)
        if time.now >= due, timeUntilFree <= .zero { onWakeup() }
      }
    }
  }

  private func fetch(_ key: NamespacedKey) async throws(KubernetesError) -> Entry? {
    let cached = cache[key]?.lease.version
    guard let lease = try await client.get(layout.name(of: key)) else {
      if let cached { cache.remove(key, upTo: cached) }
      return nil
    }
    return try cache.insert(lease, for: key, replacing: cached)
  }

  private func displayedState(_ entry: Entry) throws(KubernetesError) -> State {
    guard configuration.isOneShot else { return entry.state }
    let now = time.now
    let unixNow = time.unixMilliseconds
    let observer = TimestampObserver {
      now - .milliseconds(max(0, unixNow - Timestamp.unixMilliseconds(of: $0)))
    }
    return try layout.state(of: entry.lease, observer: observer)
  }

  // MARK: Health

  package func check(deadline: Duration) async throws(StoreError) {
    try await request(nil, deadline: deadline) { [self] in
      let name = layout.name(of: .probe)
      // Reading needs no right to write.
      if configuration.isOneShot { return _ = try await client.get(name) }
      try await client.checkAccess(unusedName: name)
      // Fencing tokens follow the highest version seen. A restored Lease has an old one, even if the
      // restore has raised etcd's revision, so a replica writes once before it is ready.
      guard !hasCheckedWrite.load(ordering: .relaxed) else { return }
      try await writeProbe()
      hasCheckedWrite.store(true, ordering: .relaxed)
    }
  }

  package func members(deadline: Duration) async -> [StoreMember] {
    do throws(StoreError) {
      try await check(deadline: deadline)
      return [StoreMember(name: Self.memberName, failure: nil)]
    } catch {
      return [
        StoreMember(name: Self.memberName, failure: error.failures.first?.reason ?? "\(error)")
      ]
    }
  }

  package func findings(deadline: Duration) async -> [StoreFinding] {
    await members(deadline: deadline).compactMap { member in
      member.failure.map { StoreFinding(.unusable, server: member.name, $0) }
    }
  }

  /// Runs `body` until the deadline, again after each 429 response, and converts its error.
  private func request<Value: Sendable>(
    _ key: NamespacedKey?, deadline: Duration, _ body: @escaping @Sendable () async throws -> Value
  ) async throws(StoreError) -> Value {
    let start = time.now
    var backoff = Backoff(.milliseconds(100) ... .seconds(1), jitter: 0.5...1)
    while true {
      do {
        let value = try await time.withDeadline(deadline, body)
        durations.record(duration: time.now - start)
        return value
      } catch {
        if Task.isCancelled { throw .cancelled(key) }
        // A refusal is no failure of the API server.
        if let refusal = error as? StoreError { throw refusal }
        errors.increment()
        // One unusable Lease says nothing about the API server.
        if (error as? KubernetesError)?.kind != .malformed {
          outages.withLock { $0.recordFailure(startedAt: start) }
        }
        let delay = backoff.next()
        if (error as? KubernetesError)?.kind == .tooManyRequests, time.now + delay < deadline {
          // Cancellation is reported by the next attempt.
          try? await time.sleep(for: delay)
          continue
        }
        let reason = error is DeadlineExceededError ? "no response before the deadline" : "\(error)"
        throw .unavailable(key, member: Self.memberName, reason: reason)
      }
    }
  }

  // MARK: Background work

  package func run() async throws {
    guard !configuration.isOneShot else { return await releaser.run(clients: []) }
    let reflector = client.reflector(time: time, logger: logger)
    await releaser.run(clients: [
      // They end only on cancellation.
      { try? await self.cache.follow(reflector) }, { try? await self.cleanUpPeriodically() },
      { try? await self.probeWhileRenewalsAreLate() },
    ])
  }

  /// Lets this replica notice an outage even if the failing renewals go to other replicas.
  private func probeWhileRenewalsAreLate() async throws {
    while true {
      try await time.sleep(for: Self.probeInterval)
      let now = time.now
      guard cache.all.values.contains(where: { $0.state.hasLateRenewal(now: now) }) else {
        continue
      }
      try? await request(nil, deadline: now + Self.probeInterval) { try await self.writeProbe() }
    }
  }

  private func writeProbe() async throws {
    try await compareAndSwap(probeKey(), alwaysWrites: true) { _, _ in }
  }

  /// Returns the key of an empty Lease for test writes, and creates that if necessary.
  func probeKey() async throws(KubernetesError) -> NamespacedKey {
    let key = NamespacedKey(namespace: NamespacedKey.probe.namespace, key: "writes")
    if cache[key] == nil { _ = try await createEmpty(key) }
    return key
  }

  private func cleanUpPeriodically() async throws {
    while true {
      try await time.sleep(for: Self.cleanUpInterval)
      do throws(StoreError) {
        try await cleanUp()
      } catch {
        try Task.checkCancellation()
        logger.warning("unused Leases could not be deleted", metadata: ["reason": "\(error)"])
        try await time.sleep(for: .seconds(60))
      }
    }
  }

  /// Stores the releases that holders have marked, drops expired holders from idle and deleted Leases,
  /// and deletes the idle ones that are unused. A Lease loses its finalizer with its last holder.
  func cleanUp() async throws(StoreError) {
    for (key, entry) in cache.all where !layout.releaseMarks(in: entry.lease).isEmpty {
      try await request(key, deadline: time.now + BackgroundReleaser.timeout) {
        try await self.compareAndSwap(key, alwaysWrites: true) { _, _ in }
      }
    }
    let idleSince = time.now - configuration.idleTimeout
    for (key, entry) in cache.all where entry.lease.isTerminating || entry.seenAt <= idleSince {
      var state = entry.state
      let isUnused = state.cleanUp(context)
      let deadline = time.now + BackgroundReleaser.timeout
      if state != entry.state {
        _ = try await update(key, deadline: deadline) { $0.cleanUp($1) }
      } else if isUnused, !entry.lease.isTerminating {
        try await request(key, deadline: deadline) { try await self.delete(entry, of: key) }
      }
    }
  }

  private func delete(_ entry: Entry, of key: NamespacedKey) async throws(KubernetesError) {
    do throws(KubernetesError) {
      try await client.delete(entry.lease)
    } catch {
      // Another replica has used or deleted it.
      guard error.kind == .conflict || error.kind == .notFound else { throw error }
    }
    cache.remove(key, upTo: entry.lease.version)
  }
}
