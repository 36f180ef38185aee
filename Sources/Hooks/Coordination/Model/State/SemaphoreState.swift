package import PodContract

/// The state of one semaphore. It has `length` permits, each free or in flight (held by a Pod).
/// `SemaphoreStore` describes the operations.
package struct SemaphoreState: KeyState {
  struct InFlightPermit: Sendable, Equatable, Codable {
    let token: Token
    var holder: Holder
    /// The permit is stale once this has expired.
    var renewal: Renewal
    /// The IDs of the service account tokens that may release the permit directly.
    var credentialIDs: [String]?

    init(token: Token, holder: Holder, renewal: Renewal, earlierIDs: [String]? = nil) {
      self.token = token
      self.holder = holder
      self.renewal = renewal
      credentialIDs = self.holder.takeCredentialIDs(after: earlierIDs, limit: 2)
    }
  }

  /// Remembers a reclaimed permit, in case its holder is still alive.
  private struct Tombstone: Sendable, Equatable, Codable {
    let token: Token
    let reclaimedAt: Timestamp
    /// When another holder took the permit that replaced it.
    var retakenAt: Timestamp?
  }

  private static let tombstoneLifetime = Duration.seconds(24 * 3600)

  // The numbers are narrow, so that no stored value can make arithmetic in `Int` overflow.
  private(set) var length: UInt32?
  private var available: UInt32 = 0
  /// In the order of their last renewals.
  private(set) var inFlight: [InFlightPermit] = []
  /// In the order in which they were reclaimed.
  private var tombstones: [Tombstone] = []
  var waitQueue = WaitQueueState()
  private var reclaimed: UInt32 = 0
  private var lost: UInt32 = 0
  private var overLengthMilliseconds: UInt64 = 0

  package init() {}

  package var nextInQueue: [String]? {
    available > 0 ? Array(waitQueue.ids.prefix(Int(available))) : nil
  }

  var isInUse: Bool { available > 0 || !inFlight.isEmpty }

  /// Whether a permit is free, or would be after a reconciliation.
  func hasFreePermit(now: Duration) -> Bool {
    inFlight.count { $0.renewal.expiresAt >= now } < Int(length ?? .max)
  }

  mutating func reconcile(length: Int, _ context: ChangeContext) {
    reclaim(context)
    let length = min(length, context.maximumPermits)
    self.length = UInt32(clamping: length)
    available = UInt32(clamping: length - inFlight.count)
  }

  /// After an outage every holder looks dead, so holders first get time to renew.
  mutating func reclaim(_ context: ChangeContext) {
    let now = context.now
    func isDead(_ permit: InFlightPermit) -> Bool {
      permit.renewal.expiresAt < now
        && !context.outages.contains { $0.explainsMissedRenewals(staleAfter: permit.renewal.ttl) }
    }
    // As in Redis, the permit that expired first is the first to count as retaken.
    let stale = inFlight.filter(isDead).sorted { $0.renewal.expiresAt < $1.renewal.expiresAt }
    if stale.isEmpty { return }
    inFlight.removeAll(where: isDead)
    tombstones += stale.map { Tombstone(token: $0.token, reclaimedAt: Timestamp(context)) }
    reclaimed &+= UInt32(clamping: stale.count)
    tombstones.removeAll {
      ($0.retakenAt ?? $0.reclaimedAt).observedAt + Self.tombstoneLifetime <= now
    }
    while tombstones.count > context.maximumTombstones {
      // Evict tombstones of retaken permits first.
      tombstones.remove(at: tombstones.firstIndex { $0.retakenAt != nil } ?? 0)
    }
  }

  /// Takes a permit with `token`, and returns whether one was free. A repeated call has the same
  /// result.
  mutating func acquire(
    with token: Token, length: Int, ahead: Int?, as holder: Holder, lifetime: Duration,
    _ context: ChangeContext
  ) -> Bool {
    if index(of: token) != nil { return true }
    let free = min(length - inFlight.count, Int(available))
    guard free > ahead ?? waitQueue.waitingPods(now: context.now).count, free > 0 else {
      return false
    }
    available -= 1
    // A sidecar waits under the ID of its claim. This saves it a write.
    if let id = holder.claimID { waitQueue.leave(Waiter(id: id)) }
    inFlight.append(
      InFlightPermit(token: token, holder: holder, renewal: Renewal(ttl: lifetime, context)))
    if inFlight.count + tombstones.count(where: { $0.retakenAt == nil }) > length,
      let oldest = tombstones.firstIndex(where: { $0.retakenAt == nil })
    {
      tombstones[oldest].retakenAt = Timestamp(context)
    }
    return true
  }

  mutating func renew(
    _ token: Token, as holder: Holder, staleAfter: Duration, _ context: ChangeContext
  ) -> PermitRenewal {
    guard let index = index(of: token) else {
      return .lost(overLength: recordLoss(token, now: context.now))
    }
    guard inFlight[index].holder.isAvailable(to: holder.podUID) else {
      return .lost(overLength: .zero)
    }
    let earlierIDs = inFlight.remove(at: index).credentialIDs
    inFlight.append(
      InFlightPermit(
        token: token, holder: holder, renewal: Renewal(ttl: staleAfter, context),
        earlierIDs: earlierIDs))
    return .alive
  }

  package mutating func release(_ token: Token, podUID: String?, now: Duration) -> Bool {
    guard let index = index(of: token) else {
      // A Pod that ends before its next renewal discovers the loss of its permit here.
      if podUID != nil { _ = recordLoss(token, now: now) }
      return false
    }
    guard inFlight[index].holder.isAvailable(to: podUID) else { return false }
    inFlight.remove(at: index)
    if Int(available) + inFlight.count < Int(length ?? .max) { available += 1 }
    return true
  }

  /// Counts a reclaimed holder that turned out to be alive, and returns how long another holder has
  /// had the permit that replaced it.
  private mutating func recordLoss(_ token: Token, now: Duration) -> Duration {
    guard let index = tombstones.firstIndex(where: { $0.token == token }) else { return .zero }
    let overlap = tombstones.remove(at: index).retakenAt.map { now - $0.observedAt } ?? .zero
    lost &+= 1
    overLengthMilliseconds &+= UInt64(clamping: overlap.attoseconds / 1_000_000_000_000_000)
    return max(overlap, .zero)
  }

  private func index(of token: Token) -> Int? { inFlight.firstIndex { $0.token == token } }

  // MARK: Reading

  func counts(staleAfter: Duration, now: Duration) -> SemaphoreCounts {
    SemaphoreCounts(
      length: length.map { Int($0) }, free: Int(available), inFlight: inFlight.count,
      stale: inFlight.count { $0.renewal.expiresAt < now },
      waiting: waitQueue.waitingPods(now: now).count,
      oldest: permits(staleAfter: staleAfter, now: now).first, reclaimed: Int(reclaimed),
      lost: Int(lost), overLength: .milliseconds(overLengthMilliseconds))
  }

  /// As in Redis, a permit with a shorter lifetime looks older, so that it is stale at
  /// `staleAfter`.
  func permits(staleAfter: Duration, now: Duration) -> [Permit] {
    inFlight.sorted { $0.renewal.expiresAt < $1.renewal.expiresAt }.map {
      Permit(
        token: $0.token, holder: $0.holder,
        renewalAge: max(.zero, staleAfter - ($0.renewal.expiresAt - now)))
    }
  }
}
