import Coordination
import Core
import HookStatus
import Kubernetes
import PodContract

/// Decides which entries of one key have places in the store's wait queue.
///
/// The first waiting entry of each namespace has one, and so takes turns with the other namespaces and
/// with the Pods that wait on nodes. It keeps its place while it starts: a Job passes it to its Pod,
/// whose sidecar joins under the same ID. So nobody else takes what is free meanwhile. A place grants
/// nothing, and the sidecar still has to acquire.
struct KeyScheduler: Sendable {
  /// An entry, and its places in the store's wait queue.
  struct Reservation {
    let entry: QueueEntry
    let waiters: [Waiter]
    /// Whether it is to be admitted once all its places are at the front.
    let isWaiting: Bool
  }

  /// An entry that has been admitted.
  private struct Start {
    /// When it was admitted, or when ``isStalled`` or ``obstacle`` last changed.
    var since: Duration
    /// The version in which the entry was admitted. The cache can still show that.
    let version: String
    /// The places that are not needed, because their Pods existed before this leader saw the entry.
    let initialCount: Int
    /// The Pods of a Job that have inherited its places.
    var heirs: Set<String> = []
    /// Whether it has an obstacle, or is a Job that lacks Pods without one.
    var isStalled = false
    var obstacle: QueueEntry.Obstacle?
    var hasLostPlaces = false
    /// Whether it has had the lock or a permit. A Pod releases before the kubelet reports its end.
    var hasHeld = false

    var usedCount: Int { max(initialCount, heirs.count) }
  }

  /// How long an entry keeps its places without a Pod or without a node. A node's resources become
  /// free a little later than a permit. Each entry that has stalled adds as much, so that a full
  /// cluster does not turn the whole queue into pending Pods at once.
  static let stallTimeout = Duration.seconds(10)
  /// How long an admitted entry keeps its places while it starts, like a claim, or while it waits for
  /// another hook.
  static let startTimeout = Duration.seconds(120)
  /// How long an entry is passed over after the API server has refused to admit it.
  static let retryDelay = Duration.seconds(30)
  /// The most places of one entry, which is all that a Lease can store. A larger entry still waits until
  /// all its permits are free.
  private static let maximumPlaces = 100

  private var starts: [String: Start] = [:]
  private var retryTimes: [String: Duration] = [:]
  /// Until when nothing is admitted, after a failure.
  private(set) var pausedUntil = Duration.zero
  /// The places that may exist in the store, by ID.
  private var places: [String: Waiter] = [:]
  /// The places of each namespace's first waiting entry. An entry that overtakes it inherits them.
  private var frontIDs: [String: [String]] = [:]
  /// The number of permits, as the store last reported it.
  private var storedLength = 0

  var hasPlaces: Bool { !places.isEmpty }
  /// Whether a timeout is running, which must not be noticed late.
  var hasStartingEntries: Bool { starts.values.contains { !$0.hasLostPlaces } }

  /// Returns the places to take or renew, in order, and those to leave afterwards.
  ///
  /// - Parameter permanentCount: How many of `holders` never end by themselves.
  mutating func plan(
    _ queue: KeyQueue, of resource: ResourceKind, holders: [Holder], permanentCount: Int,
    now: Duration
  ) -> (reservations: [Reservation], obsolete: [Waiter]) {
    let entries = queue.entries
    trackStarts(entries, now: now)
    let heirs = passPlacesToPods(entries)
    let holderUIDs = Set(holders.compactMap(\.podUID))
    let starting = endStarts(entries, holderUIDs: holderUIDs, now: now)
    var reservations = (starting + heirs).sorted(by: queue.isAhead).map {
      reservation(for: $0, places: placeIDs(of: $0))
    }
    // In etcd, a Pod cannot inherit its Job's position. It must join before the next entry does.
    let awaitsPod = resource == .lock && starting.contains { $0.kind == .job }
    let heirUIDs = Set(heirs.map(\.reference.uid))
    let candidates = entries.values.filter {
      isWaiting($0) && $0.obstacle != .earlierQueue && !heirUIDs.contains($0.reference.uid)
        && retryTimes[$0.reference.uid] == nil && !awaitsPod
    }
    // An entry that cannot fit beside the permanent holders must keep no permit from the others. While
    // none is free, one place keeps its turn among the Pods on nodes.
    let blockedCount = blockedCount(among: holderUIDs, entries, heirUIDs: heirUIDs)
    func fits(_ entry: QueueEntry) -> Bool {
      entry.size + permanentCount + (entry.size > 1 ? blockedCount : 0) <= entry.length
    }
    func isFull(_ entry: QueueEntry) -> Bool {
      holders.count >= entry.limit ?? max(entry.length, storedLength)
    }
    let fronts = Dictionary(grouping: candidates, by: \.reference.namespace).values.compactMap {
      $0.filter(fits).min(by: queue.isAhead) ?? $0.filter(isFull).min(by: queue.isAhead)
    }
    let vacated = exchange(&frontIDs, with: [:])
    for first in fronts.sorted(by: { $0.queuedAt < $1.queuedAt }) {
      let ids = Array(placeIDs(of: first).prefix(fits(first) ? first.size : 1))
      frontIDs[first.reference.namespace] = ids
      for (old, new) in zip(vacated[first.reference.namespace] ?? [], ids) { pass(old, to: new) }
      reservations.append(reservation(for: first, places: ids))
    }
    let wanted = Set(reservations.flatMap { $0.waiters.map(\.id) })
    return (reservations, places.values.filter { !wanted.contains($0.id) }.sorted { $0.id < $1.id })
  }

  /// Whether an entry waits, although the cache may not show its admission yet.
  func isWaiting(_ entry: QueueEntry) -> Bool {
    entry.isWaiting && starts[entry.reference.uid] == nil
  }

  /// Call this before the request, which can take effect although it fails.
  mutating func willJoin(_ waiter: Waiter) { places[waiter.id] = places[waiter.id] ?? waiter }

  mutating func didJoin(_ waiter: Waiter, at position: QueuePosition, length: Int?) {
    storedLength = length ?? 0
    places[waiter.id]?.arrival = position.arrival
  }

  mutating func didLeave(_ waiter: Waiter) { places[waiter.id] = nil }

  mutating func didAdmit(_ entry: QueueEntry, now: Duration) {
    frontIDs = frontIDs.filter { $1 != placeIDs(of: entry) }
    starts[entry.reference.uid] = Start(since: now, version: entry.version, initialCount: 0)
  }

  /// - Parameter isRefused: False during an outage. A refused entry is passed over, and each further
  ///   refusal pauses the key for longer, so that only the first few entries are tried.
  mutating func didFailToAdmit(_ entry: QueueEntry, isRefused: Bool, now: Duration) {
    pausedUntil = now + .seconds(isRefused ? retryTimes.count : 1)
    if isRefused { retryTimes[entry.reference.uid] = now + Self.retryDelay }
  }

  /// The number of holders whose Indexed Job has a Pod that lacks both a permit and a place. They may
  /// not end before it has run.
  private func blockedCount(
    among holderUIDs: Set<String>, _ entries: [String: QueueEntry], heirUIDs: Set<String>
  ) -> Int {
    var blockedJobs: Set<String> = []
    for (uid, pod) in entries {
      guard let job = pod.ownerUID, entries[job]?.size ?? 0 > 1 else { continue }
      let isStuck = starts[uid].map { $0.hasLostPlaces && !$0.hasHeld } ?? !heirUIDs.contains(uid)
      if isStuck { blockedJobs.insert(job) }
    }
    return holderUIDs.compactMap { entries[$0]?.ownerUID }.count(where: blockedJobs.contains)
  }

  private mutating func trackStarts(_ entries: [String: QueueEntry], now: Duration) {
    retryTimes = retryTimes.filter { $1 > now }
    starts = starts.filter { uid, start in
      entries[uid].map { !$0.isWaiting || $0.version == start.version } ?? false
    }
    for (uid, entry) in entries where !entry.isWaiting && starts[uid] == nil {
      starts[uid] = Start(since: now, version: entry.version, initialCount: entry.startedCount)
      // An earlier leader has admitted it, and may have passed it over long ago.
      starts[uid]?.hasLostPlaces = entry.obstacle != nil
    }
  }

  /// Returns the waiting Pods that have a place from their Job.
  private mutating func passPlacesToPods(_ entries: [String: QueueEntry]) -> [QueueEntry] {
    var heirs: [QueueEntry] = []
    for pod in entries.values where pod.kind == .pod && pod.obstacle != .earlierQueue {
      guard let uid = pod.ownerUID, let job = entries[uid], let start = starts[uid] else {
        continue
      }
      if !start.heirs.contains(pod.reference.uid) {
        guard !start.hasLostPlaces, let old = placeIDs(of: job).first else { continue }
        for new in placeIDs(of: pod) { pass(old, to: new) }
        starts[uid]?.heirs.insert(pod.reference.uid)
      }
      if isWaiting(pod), retryTimes[pod.reference.uid] == nil { heirs.append(pod) }
    }
    return heirs
  }

  /// Returns the admitted entries that still need their places.
  private mutating func endStarts(
    _ entries: [String: QueueEntry], holderUIDs: Set<String>, now: Duration
  ) -> [QueueEntry] {
    // A namespace whose entries stall must not take ever longer turns from the others.
    let isContested = Set(entries.values.lazy.map(\.reference.namespace)).count > 1
    let passedCount = isContested ? 0 : starts.values.count { $0.hasLostPlaces && $0.isStalled }
    let heldBack = Set(entries.values.filter { $0.obstacle == .earlierQueue }.map(\.ownerUID))
    var starting: [QueueEntry] = []
    for (uid, var start) in starts {
      guard let entry = entries[uid] else { continue }
      let usedCount = start.hasLostPlaces ? entry.startedCount : start.usedCount
      let lacksPods = entry.kind == .job && (usedCount < entry.size || heldBack.contains(uid))
      let isStalled = lacksPods || entry.obstacle != nil
      if isStalled != start.isStalled || entry.obstacle != start.obstacle {
        start.since = now
      }
      start.isStalled = isStalled
      start.obstacle = entry.obstacle
      let timeout = entry.obstacle == .laterQueue ? Self.startTimeout : Self.stallTimeout
      let limit = isStalled ? timeout * (passedCount + 1) : Self.startTimeout
      if holderUIDs.contains(uid) { start.hasHeld = true }
      if now - start.since >= limit || start.hasHeld { start.hasLostPlaces = true }
      starts[uid] = start
      if !start.hasLostPlaces, start.usedCount < entry.size { starting.append(entry) }
    }
    return starting
  }

  /// The IDs are the same for every leader, so that the next one finds the places.
  private func placeIDs(of entry: QueueEntry) -> [String] {
    if let id = entry.waiterID { return [id] }
    let uid = entry.reference.uid
    let usedCount = starts[uid]?.usedCount ?? 0
    return (0..<entry.size).dropFirst(usedCount).prefix(Self.maximumPlaces).map {
      Token("\(uid)/\($0)").publicID
    }
  }

  private mutating func pass(_ old: String, to new: String) {
    if places[new] == nil { places[new] = Waiter(id: new, arrival: places[old]?.arrival) }
  }

  private func reservation(for entry: QueueEntry, places ids: [String]) -> Reservation {
    Reservation(
      entry: entry, waiters: ids.map { places[$0] ?? Waiter(id: $0) },
      isWaiting: isWaiting(entry) && ids.count == min(entry.size, Self.maximumPlaces))
  }
}
