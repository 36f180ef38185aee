/// One semaphore of ``MemorySemaphoreStore``. It has `length` permits, each free or in flight (held
/// by a Pod). A permit whose holder sends no heartbeat for `staleAfter` is reclaimed.
struct MemorySemaphore: Sendable {
  private struct InFlightPermit {
    var holder: Holder
    var lastHeartbeat: Duration
  }

  /// Remembers a reclaimed permit, in case its holder is still alive.
  private struct Tombstone {
    let reclaimedAt: Duration
    /// When another holder took the permit that replaced it.
    var retakenAt: Duration?
  }

  private static let maximumTombstones = 1000
  private static let day = Duration.seconds(24 * 3600)

  private(set) var length: Int?
  private(set) var available = 0
  private var inFlightPermits: [Token: InFlightPermit] = [:]
  private var tombstones: [Token: Tombstone] = [:]
  var waitQueue = MemoryWaitQueue()
  private var reclaimed = 0
  private var lost = 0
  private var overLength = Duration.zero

  var isInUse: Bool { available > 0 || !inFlightPermits.isEmpty }

  mutating func reconcile(length: Int, staleAfter: Duration, now: Duration) {
    reclaim(staleAfter: staleAfter, now: now)
    self.length = length
    available = max(0, length - inFlightPermits.count)
  }

  private mutating func reclaim(staleAfter: Duration, now: Duration) {
    let stale = inFlightPermits.filter { $0.value.lastHeartbeat < now - staleAfter }
      .sorted { $0.value.lastHeartbeat < $1.value.lastHeartbeat }
    if stale.isEmpty { return }
    for (index, entry) in stale.enumerated() {
      inFlightPermits[entry.key] = nil
      // The offset keeps permits that are reclaimed together in heartbeat order.
      tombstones[entry.key] = Tombstone(reclaimedAt: now + .microseconds(index))
    }
    reclaimed += stale.count
    tombstones = tombstones.filter { ($0.value.retakenAt ?? $0.value.reclaimedAt) > now - Self.day }
    let excess = tombstones.count - Self.maximumTombstones
    if excess > 0 {
      // Evict tombstones of retaken permits first, and within each group the oldest.
      func rank(_ tombstone: Tombstone) -> (Int, Duration) {
        tombstone.retakenAt.map { (0, $0) } ?? (1, tombstone.reclaimedAt)
      }
      for (token, _) in tombstones.sorted(by: { rank($0.value) < rank($1.value) }).prefix(excess) {
        tombstones[token] = nil
      }
    }
  }

  mutating func pop(
    length: Int, ahead: Int?, as holder: Holder, lastHeartbeat: Duration, now: Duration
  ) -> Token? {
    let free = min(length - inFlightPermits.count, available)
    guard free > ahead ?? waitQueue.waitingPods(now: now).count, free > 0 else { return nil }
    available -= 1
    let token = Token.uuid()
    inFlightPermits[token] = InFlightPermit(holder: holder, lastHeartbeat: lastHeartbeat)
    let notRetaken = tombstones.filter { $0.value.retakenAt == nil }
    if inFlightPermits.count + notRetaken.count > length,
      let oldest = notRetaken.min(by: { $0.value.reclaimedAt < $1.value.reclaimedAt })?.key
    {
      tombstones[oldest]?.retakenAt = now
    }
    return token
  }

  mutating func heartbeat(_ token: Token, as holder: Holder, now: Duration) -> HeartbeatResult {
    guard var entry = inFlightPermits[token] else {
      return .lost(overLength: recordLoss(token, now: now))
    }
    guard entry.holder.isAvailable(to: holder.podUID) else { return .lost(overLength: .zero) }
    entry.holder = holder
    entry.lastHeartbeat = max(entry.lastHeartbeat, now)
    inFlightPermits[token] = entry
    return .alive
  }

  mutating func release(_ token: Token, podUID: String?, now: Duration) -> Bool {
    guard let entry = inFlightPermits[token] else {
      // A Pod that ends before its next heartbeat discovers the loss of its permit here.
      if podUID != nil { _ = recordLoss(token, now: now) }
      return false
    }
    guard entry.holder.isAvailable(to: podUID) else { return false }
    inFlightPermits[token] = nil
    if length.map({ available + inFlightPermits.count < $0 }) ?? true { available += 1 }
    return true
  }

  /// Counts a reclaimed holder that turned out to be alive, and returns how long another holder has
  /// had the permit that replaced it.
  private mutating func recordLoss(_ token: Token, now: Duration) -> Duration {
    guard let tombstone = tombstones.removeValue(forKey: token) else { return .zero }
    let overlap = tombstone.retakenAt.map { now - $0 } ?? .zero
    lost += 1
    overLength += overlap
    return overlap
  }

  // MARK: Reading

  func counts(staleAfter: Duration, now: Duration) -> SemaphoreCounts {
    let oldest = inFlightPermits.min { $0.value.lastHeartbeat < $1.value.lastHeartbeat }
    return SemaphoreCounts(
      length: length, free: available, inFlight: inFlightPermits.count,
      stale: inFlightPermits.values.count { $0.lastHeartbeat < now - staleAfter },
      waiting: waitQueue.waitingPods(now: now).count,
      oldest: oldest.map { permit($0.key, $0.value, now: now) }, reclaimed: reclaimed, lost: lost,
      overLength: overLength)
  }

  func permit(_ token: Token, now: Duration) -> Permit? {
    inFlightPermits[token].map { permit(token, $0, now: now) }
  }

  func permits(now: Duration) -> [Permit] {
    inFlightPermits.sorted {
      ($0.value.lastHeartbeat, $0.key.text) < ($1.value.lastHeartbeat, $1.key.text)
    }.map { permit($0.key, $0.value, now: now) }
  }

  private func permit(_ token: Token, _ entry: InFlightPermit, now: Duration) -> Permit {
    Permit(token: token, holder: entry.holder, heartbeatAge: max(.zero, now - entry.lastHeartbeat))
  }
}
