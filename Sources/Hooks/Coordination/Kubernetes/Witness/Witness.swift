import Core
import CoreMetrics
package import Kubernetes
package import Logging
import Metrics
package import PodContract
package import ServiceKit
import ServiceLifecycle
import Synchronization

/// Lets the holders of locks in Leases outlast an outage of the API server. Each webhook replica runs
/// one.
///
/// A holder *binds* one replica to its lock. For everyone else, the Lease then lasts for the outage
/// tolerance. The holder renews by asking the witness for a *promise*, which only restarts a timer in
/// memory. When neither a promise nor a write has come for the lock's TTL, the witness frees the lock.
///
/// docs/design/witness.md numbers the rules that make this safe. `WitnessClient` is the holder's side.
package final class Witness: Service {
  /// Where a replica runs, and what it grants.
  package struct Settings: Sendable {
    let replica: String
    let node: String
    let bootID: String?
    let host: String
    let port: UInt16
    let directory: String
    let maximumToleranceSeconds: Int

    /// - Parameters:
    ///   - replica: The name of the webhook Pod.
    ///   - node: The name of its node.
    ///   - bootID: The boot ID of its kernel, if that has one.
    ///   - host: Its IP address.
    ///   - port: The port of its store API.
    ///   - directory: Keeps the key for as long as the Pod exists.
    ///   - maximumToleranceSeconds: The longest outage tolerance that a holder gets.
    package init(
      replica: String, node: String, bootID: String? = nil, host: String, port: UInt16,
      directory: String,
      maximumToleranceSeconds: Int
    ) {
      self.replica = replica
      self.node = node
      self.bootID = bootID
      self.host = host
      self.port = port
      self.directory = directory
      self.maximumToleranceSeconds = maximumToleranceSeconds
    }
  }

  /// The response to a request for a promise.
  package enum Promise: String, Sendable, Codable {
    /// The witness will not free the lock for its TTL.
    case given
    /// The same, but the witness lacks the API server, is too close to the holder, is about to stop,
    /// or could now record a boot. The holder should bind again if it can.
    case givenButUnfit
    /// The lock is lost or revoked, or has another witness.
    case declined
  }

  /// Why a lock is freed. The raw value is the message in the log.
  private enum Ending: String {
    case silent = "freed the lock of a silent holder"
    case expired = "freed an expired lock"
    case bootEnded = "freed a lock whose machines have rebooted or are gone"
  }

  private struct Promised {
    var at: Duration
    /// What the holder has read from its kernel. Its Node may report that only later.
    var bootID: String?
  }

  private static let heartbeatInterval = Duration.seconds(5)
  /// After this long without a heartbeat, a witness counts as cut off from the API server. It covers
  /// the slowest writes that holders survive.
  private static let heartbeatTTL = Duration.seconds(30)
  /// No lock has a longer TTL, so older promises can be forgotten.
  private static let promiseRetention = Duration.seconds(
    2 * LeaseStoreConfiguration.maximumExpiration)
  /// A holder asks for a promise every 8 seconds, and binds another witness after two unfit ones.
  private static let moveTime = Duration.seconds(30)
  /// How long a replica that stops waits beyond that for the locks of silent holders to expire.
  private static let silenceTimeout = Duration.seconds(600)
  /// Two forecasts that differ by less are the same.
  private static let forecastMilliseconds = 2000
  private static let handBackTimeout = Duration.seconds(10)
  private static let concurrentWrites = 16
  /// The most locks that wait to be freed. The releaser would drop jobs beyond its own limit.
  private static let maximumBacklog = 4096

  private let settings: Settings
  private let storage: LeaseStorage<LockState>
  private let nodes: Informer<KubernetesNode>
  private let boots: EndedBootCheck
  private let time: any TimeSource
  private let logger: Logger
  private let id: String
  /// Nil once it has been erased.
  private let key: Mutex<WitnessKey?>
  /// When each lock was last promised. A restart can forget this, because every timer then starts
  /// over (rule 2).
  private let promises = Mutex<[NamespacedKey: Promised]>([:])
  private let releaser = BackgroundReleaser(concurrency: concurrentWrites)
  /// The locks for which the releaser has a job.
  private let beingFreed = Mutex<Set<NamespacedKey>>([])
  private let lastHeartbeat = Mutex<Duration?>(nil)
  private let isRetiring = Atomic(false)
  private let delayedLocks = Gauge(label: "locks_with_delayed_failover")

  /// Reads the replica's key, or creates one.
  ///
  /// - Parameters:
  ///   - settings: Where this replica runs.
  ///   - store: Must run while the witness does.
  ///   - nodes: Must run while the witness does.
  ///   - logger: Receives each lock that is freed, and the result of the hand-back.
  /// - Throws: If the key cannot be saved.
  package init(
    _ settings: Settings, store: LeaseLockStore, nodes: Informer<KubernetesNode>, logger: Logger
  ) throws(FatalError) {
    let key = try WitnessKey(directory: settings.directory, bootID: settings.bootID)
    id = key.id
    self.key = Mutex(key)
    self.settings = settings
    self.nodes = nodes
    self.logger = logger
    storage = store.storage
    time = store.time
    boots = EndedBootCheck(client: storage.apiServer, nodes: nodes, time: time, logger: logger)
  }

  /// Returns nil if the locks of `store` cannot have a witness. See ``init(_:store:nodes:logger:)``.
  ///
  /// - Throws: If the key cannot be saved.
  package static func make(
    _ settings: Settings, for store: any LockStore, nodes: Informer<KubernetesNode>, logger: Logger
  ) throws(FatalError) -> Witness? {
    guard let leases = store as? LeaseLockStore else { return nil }
    return try Witness(settings, store: leases, nodes: nodes, logger: logger)
  }

  /// Frees the locks of silent holders. On graceful shutdown, hands the other locks back.
  package func run() async throws {
    await cancelWhenGracefulShutdown { [self] in
      await releaser.run(clients: [
        // They end only on cancellation.
        { try? await self.sendHeartbeats() },
        { try? await self.freeLocksWhenDue() },
      ])
    }
    if !Task.isCancelled { await handBack() }
  }

  // MARK: Serving holders

  /// Becomes the witness of a Pod's lock. If this replica may not, the lock is left without one,
  /// because its holder has forgotten the previous one.
  ///
  /// - Parameters:
  ///   - lock: The lock.
  ///   - podUID: Its holder.
  ///   - bootID: The boot ID of the holder's kernel.
  ///   - renewalID: Nothing changes unless this is the lock's last renewal (rule 7).
  ///   - toleranceSeconds: What the holder asks for. It may get less.
  ///   - deadline: When the call fails at the latest.
  /// - Returns: The binding, or the renewal after which the holder can try another replica. Both are
  ///   nil if the lock has changed.
  /// - Throws: ``StoreError`` if the outcome is unknown.
  package func bind(
    _ lock: NamespacedKey, podUID: String, bootID: String? = nil, after renewalID: String,
    toleranceSeconds: Int,
    deadline: Duration
  ) async throws(StoreError) -> (binding: WitnessBinding?, renewalID: String?) {
    let seconds = min(toleranceSeconds, settings.maximumToleranceSeconds)
    let key = key.withLock { $0 }
    let owner = try await storage.update(lock, deadline: deadline) { [self] state, context in
      let mayWitness = key != nil && isSuitable(for: state.owner)
      let record = record(for: state.owner?.holder, bootID: bootID, toleranceSeconds: seconds)
      return state.bind(mayWitness ? record : nil, podUID: podUID, after: renewalID, context)
    }
    guard let key, let owner, owner.witness != nil else { return (nil, owner?.renewal.at.id) }
    // The holder relies on this witness from now on.
    promises.withLock { $0[lock] = Promised(at: time.now, bootID: bootID) }
    let ticket = WitnessTicket(key: lock, podUID: podUID, tokenID: owner.token.publicID)
    let binding = WitnessBinding(
      host: settings.host, port: settings.port, ticket: key.sign(ticket),
      toleranceSeconds: UInt16(clamping: seconds))
    return (binding, nil)
  }

  /// Returns nil unless this very witness has issued the ticket (rule 3).
  package func verify(ticket text: String) -> WitnessTicket? {
    key.withLock { $0 }?.verify(text)
  }

  /// Restarts the timer of a lock. This sends no request.
  ///
  /// After a restart during an outage, the witness knows no Lease, and agrees.
  package func promise(_ ticket: WitnessTicket) -> Promise {
    let isListed = storage.cache.isListed
    let owner = storage.cache[ticket.key]?.state.owner
    if isListed || owner != nil {
      guard let owner, owner.witness?.id == id, owner.token.publicID == ticket.tokenID,
        owner.isRevoked != true
      else { return .declined }
    }
    let bootID = promises.withLock { promises in
      promises[ticket.key] = Promised(at: time.now, bootID: promises[ticket.key]?.bootID)
      return promises[ticket.key]?.bootID
    }
    let isFit = isConnected && isSuitable(for: owner) && !lacksBoot(owner, bootID: bootID)
    return isFit ? .given : .givenButUnfit
  }

  private func record(for holder: Holder?, bootID: String?, toleranceSeconds: Int) -> WitnessRecord
  {
    let placement = placement
    return WitnessRecord(
      id: id, replica: settings.replica, node: settings.node, toleranceSeconds: toleranceSeconds,
      boot: placement.boot(of: settings.node, confirming: settings.bootID),
      holderBoot: placement.boot(of: holder?.node, confirming: bootID))
  }

  /// Whether a Node has confirmed a boot only since the lock was bound.
  private func lacksBoot(_ owner: LockState.Owner?, bootID: String?) -> Bool {
    guard let stored = owner?.witness else { return false }
    let current = record(for: owner?.holder, bootID: bootID, toleranceSeconds: 0)
    let lacksOwn = stored.boot == nil && current.boot != nil
    let lacksHolders = stored.holderBoot == nil && current.holderBoot != nil
    return lacksOwn || lacksHolders
  }

  private func isSuitable(for owner: LockState.Owner?) -> Bool {
    !isRetiring.load(ordering: .relaxed)
      && placement.allows(witnessOn: settings.node, holderOn: owner?.holder.node)
  }

  private var placement: WitnessPlacement {
    WitnessPlacement(nodes: nodes.objects(), isListed: nodes.isSynced)
  }

  // MARK: Heartbeats

  private var heartbeatKey: NamespacedKey { WitnessRecord.heartbeatKey(of: id) }
  private var isConnected: Bool { isRecent(lastHeartbeat.withLock { $0 }) }

  private func isRecent(_ instant: Duration?) -> Bool {
    instant.map { time.now - $0 < Self.heartbeatTTL } ?? false
  }

  /// Safety never depends on heartbeats. They only show who can reach the API server.
  private func sendHeartbeats() async throws {
    while true {
      let sent: Void? = try? await HedgedRequest(time: time).run(sendHeartbeat)
      try await time.sleep(for: sent == nil ? .seconds(1) : Self.heartbeatInterval)
    }
  }

  func sendHeartbeat(until deadline: Duration) async throws {
    let holder = Holder(pod: settings.replica, podUID: id, since: time.unixSeconds)
    try await storage.update(heartbeatKey, deadline: deadline) { [id] state, context in
      state.owner = .init(
        token: Token(id), holder: holder, renewal: Renewal(ttl: Self.heartbeatTTL, context))
    }
    lastHeartbeat.withLock { $0 = time.now }
  }

  // MARK: Freeing locks

  private func freeLocksWhenDue() async throws {
    while true {
      let now = time.now
      var next = now + .seconds(1)
      var delayedCount = 0
      var ended: Set<NamespacedKey> = []
      for (lock, entry) in storage.cache.all where lock.isTenantKey {
        guard let owner = entry.state.owner else { continue }
        let isDelayed = isFailoverDelayed(owner, now: now)
        if isDelayed { delayedCount += 1 }
        if ending(of: lock, owner, now: now) != nil { freeInBackground(lock) }
        if let end = end(of: lock, owner), now < end { next = min(next, end) }
        if forecast(for: lock, owner) != nil { freeInBackground(lock) }
        guard boots.seemsEnded(owner) else { continue }
        ended.insert(lock)
        let needsRead = boots.proofTime(of: lock, owner).map { isDelayed && $0 <= now }
        if needsRead ?? true { freeInBackground(lock) }
      }
      boots.retain(ended)
      delayedLocks.record(delayedCount)
      promises.withLock { promises in
        for (lock, last) in promises where now - last.at >= Self.promiseRetention {
          promises[lock] = nil
        }
      }
      try await time.sleep(until: next)
    }
  }

  private func freeInBackground(_ lock: NamespacedKey) {
    guard beingFreed.withLock({ $0.count < Self.maximumBacklog && $0.insert(lock).inserted })
    else { return }
    releaser.submit { [self] in
      await free(lock)
      beingFreed.withLock { _ = $0.remove(lock) }
    }
  }

  /// When this witness frees a lock unless it hears from its holder. Nil if the lock has another
  /// witness, because only that one knows its promises (rule 1).
  private func end(of lock: NamespacedKey, _ owner: LockState.Owner) -> Duration? {
    guard owner.witness?.id == id else { return nil }
    let writtenAt = owner.renewal.at.observedAt
    return max(writtenAt, promises.withLock { $0[lock]?.at } ?? writtenAt) + owner.renewal.ttl
  }

  /// Whether a lock's holder and its witness are both silent, while this replica could hear them.
  private func isFailoverDelayed(_ owner: LockState.Owner, now: Duration) -> Bool {
    guard let witness = owner.witness, owner.renewal.expiresAt <= now, now < owner.expiresAt,
      isConnected, isRecent(storage.cache.lastEventAt)
    else { return false }
    return storage.cache[witness.heartbeatKey]?.state.ownership(now: now) == nil
  }

  /// Returns when this replica will free a lock whose witness is silent, if others would show another time.
  private func forecast(for lock: NamespacedKey, _ owner: LockState.Owner) -> FailoverForecast? {
    guard let witness = owner.witness, witness.id != id, isConnected, isSilent(witness.id) else {
      return nil
    }
    let end = min(owner.expiresAt, boots.proofTime(of: lock, owner) ?? owner.expiresAt)
    let own = time.unixMilliseconds + Int((end - time.now).inMilliseconds)
    let writtenAt = Timestamp.unixMilliseconds(of: owner.renewal.at.id)
    let stored = owner.currentForecast
    let shown = stored?.unixMilliseconds ?? writtenAt + Int(owner.lifetime.inMilliseconds)
    let mayPostpone = stored.map { $0.author == id || isSilent($0.author) } ?? true
    let isEarlier = own + Self.forecastMilliseconds < shown
    let isLater = own - Self.forecastMilliseconds > shown
    guard time.now < end, isEarlier || isLater && mayPostpone else { return nil }
    return FailoverForecast(renewalID: owner.renewal.at.id, unixMilliseconds: own, author: id)
  }

  /// Judges by the time of day, as `status` does, so that a new replica knows at once. That frees nothing.
  private func isSilent(_ witness: String) -> Bool {
    let heartbeat = storage.cache[WitnessRecord.heartbeatKey(of: witness)]?.state.owner?.renewal
    guard let heartbeat else { return true }
    let age = time.unixMilliseconds - Timestamp.unixMilliseconds(of: heartbeat.at.id)
    return .milliseconds(age) >= Self.heartbeatTTL
  }

  /// Returns nil while a lock must stay.
  ///
  /// - Parameter provenAfter: The renewal since which a boot is proven to have ended.
  private func ending(
    of lock: NamespacedKey, _ owner: LockState.Owner, now: Duration, provenAfter: Timestamp? = nil
  ) -> Ending? {
    if let end = end(of: lock, owner), end <= now { return .silent }
    // Admission would ignore this owner, but `status` shows a lock as held while its Lease names one.
    if owner.expiresAt <= now { return .expired }
    guard isFailoverDelayed(owner, now: now) else { return nil }
    if placement.isOutOfService(owner.holder.node) { return .silent }
    return provenAfter == owner.renewal.at ? .bootEnded : nil
  }

  /// Frees a lock if it is still due in the version of the Lease that the write replaces. A later
  /// promise is of no use to the holder, whose grant has ended (rule 5). Otherwise updates its forecast.
  func free(_ lock: NamespacedKey) async {
    let proof = await proveEndOfBoot(lock)
    let freed = try? await HedgedRequest(time: time).run { [self] deadline in
      try await storage.update(lock, deadline: deadline) {
        [self] state, context -> (holder: Holder, ending: Ending)? in
        guard let owner = state.owner else { return nil }
        guard let ending = ending(of: lock, owner, now: context.now, provenAfter: proof) else {
          state.owner?.forecast = forecast(for: lock, owner) ?? owner.forecast
          return nil
        }
        state.owner = nil
        return (owner.holder, ending)
      }
    }
    guard let freed else { return }
    logger.notice(
      "\(freed.ending.rawValue)", metadata: ["key": "\(lock)", "pod": "\(freed.holder.pod)"])
  }

  /// Returns the lock's last renewal if its Nodes have shown the end of a boot for long enough since then.
  private func proveEndOfBoot(_ lock: NamespacedKey) async -> Timestamp? {
    guard let owner = storage.cache[lock]?.state.owner, boots.seemsEnded(owner),
      await boots.prove(lock, owner)
    else { return nil }
    return owner.renewal.at
  }

  // MARK: Stopping

  /// Asks the holders to bind other witnesses, and returns when the replica can stop without harm.
  /// The store API must be served until then.
  ///
  /// Holders cannot move during an outage of the API server, so their time starts over after
  /// one. This returns on cancellation.
  package func retire() async {
    isRetiring.store(true, ordering: .relaxed)
    await waitForHoldersToMove()
    // A hand-back counts as a renewal. A holder that has died must not get one, so its lock is left to expire.
    let start = time.now
    while isConnected, hasHolder(silentSince: start), time.now < start + Self.silenceTimeout {
      guard (try? await time.sleep(for: .seconds(1))) != nil else { return }
    }
  }

  /// Whether a lock of this witness has had neither a promise nor a write since `instant`.
  private func hasHolder(silentSince instant: Duration) -> Bool {
    storage.cache.all.contains { lock, entry in
      guard let owner = entry.state.owner, let end = end(of: lock, owner) else { return false }
      return end - owner.renewal.ttl < instant
    }
  }

  private func waitForHoldersToMove() async {
    var end = time.now + Self.moveTime
    if hasHolders { logger.notice("waiting for the holders to bind other witnesses") }
    while hasHolders {
      if let last = lastHeartbeat.withLock({ $0 }), time.now - last < Self.heartbeatInterval * 2 {
        if last >= end { return }
      } else if await isRefused() {
        if time.now >= end { return }
      } else {
        end = time.now + Self.moveTime
      }
      guard (try? await time.sleep(for: .seconds(1))) != nil else { return }
    }
  }

  /// Whether a holder has asked for a promise recently, and is not known to have left.
  private var hasHolders: Bool {
    let recent = promises.withLock { $0.filter { time.now - $0.value.at < Self.moveTime } }
    return recent.keys.contains {
      !storage.cache.isListed || storage.cache[$0]?.state.owner?.witness?.id == id
    }
  }

  /// A replica whose rights were removed, as by an uninstallation, has no outage to wait out.
  private func isRefused() async -> Bool {
    do throws(KubernetesError) {
      _ = try await storage.client.get(storage.layout.name(of: heartbeatKey))
      return false
    } catch {
      return error.kind == .forbidden
    }
  }

  /// Removes this witness from its Leases, so that they expire without it. If the API server is down,
  /// the key stays, and the next container goes on with it.
  func handBack() async {
    let locks = storage.cache.all.filter { $1.state.owner?.witness?.id == id }.keys
    if locks.isEmpty { return }
    let deadline = time.now + Self.handBackTimeout
    // No process may promise again once a Lease has lost its witness (rule 9).
    guard (try? await sendHeartbeat(until: time.now + Self.handBackTimeout / 2)) != nil,
      key.withLock({ $0.take() })?.erase() == true
    else {
      return logger.warning("locks could not be handed back", metadata: ["locks": "\(locks.count)"])
    }
    await withTaskGroup(of: Void.self) { group in
      for (index, lock) in locks.enumerated() {
        if index >= Self.concurrentWrites { await group.next() }
        group.addTask { [storage, id] in
          // After a failure, a live holder binds another witness.
          try? await storage.update(lock, deadline: deadline) { state, context in
            if state.owner?.witness?.id == id { state.owner?.setWitness(nil, context) }
          }
        }
      }
    }
    let left = storage.cache.all.values.count { $0.state.owner?.witness?.id == id }
    logger.notice("handed locks back", metadata: ["locks": "\(locks.count)", "failed": "\(left)"])
  }
}
