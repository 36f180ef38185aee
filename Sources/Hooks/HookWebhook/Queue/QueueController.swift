import Coordination
import Core
import HookStatus
import JSON
import Kubernetes
import Logging
import PodContract
import Synchronization

/// Resumes suspended Jobs and removes the gates of Pods when their turn comes. The reaper's leader
/// runs it. `KeyScheduler` decides, and this sends the requests.
final class QueueController: Sendable {
  /// What the controller does in Kubernetes.
  struct Effects: Sendable {
    /// Applies `QueueEntry.admissionPatch(of:)`.
    var admit: @Sendable (QueueEntry) async throws(KubernetesError) -> Void
    /// Returns false if the Event has to be offered again later.
    var report: @Sendable (PodEvent) -> Bool
    /// Whether the Pod with this UID runs until it is deleted.
    var isPermanent: @Sendable (String) -> Bool
  }

  private struct KeyState {
    var scheduler: KeyScheduler
    /// The revision of the entries at the last step, unless that changed something.
    var revision: Int?
    /// When each waiting entry last had its Event, in Unix milliseconds.
    var reported: [String: Int] = [:]
  }

  private static let storeTimeout = Duration.seconds(5)
  /// An earlier leader has reported the entries that are this much older than the present one.
  private static let reportedAge = Duration.seconds(60)

  private let store: HookStore
  private let effects: Effects
  private let time: any TimeSource
  private let logger: Logger
  /// When this replica became the leader, in Unix milliseconds.
  private let startedAt: Int
  private let states = Mutex<[NamespacedKey: KeyState]>([:])
  private let busyKeys = Mutex<Set<NamespacedKey>>([])

  init(_ store: HookStore, effects: Effects, time: any TimeSource, logger: Logger) {
    self.store = store
    self.effects = effects
    self.time = time
    self.logger = logger
    startedAt = time.unixMilliseconds
  }

  /// Runs until the task is cancelled. Each key takes its steps by itself, so a slow one delays no other.
  func run(_ cache: QueueCache) async throws {
    // With Leases, a step that changes nothing reads only from memory.
    let interval = Duration.milliseconds(store.directAccess == nil ? 500 : 200)
    try await withThrowingDiscardingTaskGroup { group in
      var nextRound = time.now
      while true {
        let isRound = time.now >= nextRound
        if isRound { nextRound = time.now + interval }
        if let queue = cache.current {
          for key in beginSteps(queue, includesUnchanged: isRound) {
            group.addTask { if await self.step(key, queue) { cache.changes.signal() } }
          }
        }
        try await cache.changes.wait(timeout: nextRound - time.now, time: time)
        // This folds a burst of changes into one step.
        try await time.sleep(for: .milliseconds(10))
      }
    }
  }

  /// Returns the keys that are due for a step, and marks them as busy.
  private func beginSteps(_ queue: QueueSnapshot, includesUnchanged: Bool) -> [NamespacedKey] {
    let keys = Set(queue.entries.keys).union(states.withLock { $0.keys })
    return keys.filter { key in
      (includesUnchanged || states.withLock { $0[key]?.revision } != queue.revisions[key])
        && busyKeys.withLock { $0.insert(key).inserted }
    }
  }

  /// Takes one step for a key, and returns whether another should follow at once.
  func step(_ key: NamespacedKey, _ queue: QueueSnapshot) async -> Bool {
    defer { busyKeys.withLock { _ = $0.remove(key) } }
    let scheduler = KeyScheduler(key, resource: store.resource)
    var state = states.withLock { $0[key] } ?? KeyState(scheduler: scheduler)
    // `StoreMonitor` reports an outage, and the next step tries again.
    let hasChanged = (try? await step(key, &state, queue)) ?? false
    state.revision = hasChanged ? nil : queue.revisions[key]
    let isNeeded = queue.entries[key] != nil || state.scheduler.hasPlaces
    states.withLock { $0[key] = isNeeded ? state : nil }
    return hasChanged
  }

  private func step(
    _ key: NamespacedKey, _ state: inout KeyState, _ queue: QueueSnapshot
  ) async throws(StoreError) -> Bool {
    var deadline: Duration { time.now + Self.storeTimeout }
    // Other entries need no reads, and their key may have no Lease that the watch could show.
    let isActive =
      state.scheduler.hasPlaces
      || queue.entries[key]?.values.contains { $0.isWaiting && $0.obstacle != .earlierQueue }
        == true
    let holders = isActive ? try await store.holders(key, deadline: deadline) : []
    let permanentCount = holders.compactMap(\.podUID).count(where: effects.isPermanent)
    let (reservations, obsolete) = state.scheduler.plan(
      queue, holders: holders, permanentCount: permanentCount, now: time.now)
    var due: [QueueEntry] = []
    for reservation in reservations {
      var isDue = reservation.isWaiting
      var arrival: UInt64?
      var spare = Int.min
      for var waiter in reservation.waiters {
        // Two entries whose places were interleaved would wait for each other.
        waiter.arrival = arrival ?? waiter.arrival
        let (position, vacancies, length) = try await store.joinWaitQueue(
          waiter, for: reservation.entry, deadline: deadline)
        arrival = position.arrival
        state.scheduler.didJoin(waiter, at: position, length: length)
        if position.ahead >= vacancies { isDue = false }
        // Redis can put a new place before those of the same arrival, so the first one decides too.
        spare = max(spare, vacancies - position.ahead)
      }
      if isDue, spare >= reservation.waiters.count { due.append(reservation.entry) }
    }
    for waiter in obsolete {
      try await store.waitQueue.leaveWaitQueue(key, waiter, deadline: deadline)
      state.scheduler.didLeave(waiter)
    }
    var hasChanged = !obsolete.isEmpty
    for entry in due where time.now >= state.scheduler.pausedUntil {
      try await store.applyLength(of: entry, deadline: deadline)
      guard await admit(entry, &state.scheduler) else { break }
      hasChanged = true
    }
    if due.isEmpty, !hasChanged, !holders.isEmpty {
      report(queue.entries[key] ?? [:], behind: holders, &state)
    }
    return hasChanged
  }

  private func admit(_ entry: QueueEntry, _ scheduler: inout KeyScheduler) async -> Bool {
    var metadata: Logger.Metadata = ["key": "\(entry.key)", "name": "\(entry.holder.displayName)"]
    do throws(KubernetesError) {
      try await effects.admit(entry)
      scheduler.didAdmit(entry, now: time.now)
      logger.info("admitted from the queue", metadata: metadata)
      return true
    } catch {
      // The cache will show the newer version.
      if error.kind == .conflict || error.kind == .cancelled { return false }
      // During an outage, the next entry would fare no better, and the order would be lost.
      let isOutage =
        switch error.kind {
        case .unreachable, .tooManyRequests, .unexpectedStatus(502...504): true
        default: false
        }
      scheduler.didFailToAdmit(entry, isRefused: !isOutage, now: time.now)
      metadata["reason"] = "\(error)"
      logger.warning("could not be admitted from the queue", metadata: metadata)
      return false
    }
  }

  /// Tells each waiting entry who holds its key.
  private func report(
    _ entries: [String: QueueEntry], behind holders: [Holder], _ state: inout KeyState
  ) {
    state.reported = state.reported.filter { entries[$0.key] != nil }
    let now = time.unixMilliseconds
    for (uid, entry) in entries where state.scheduler.isWaiting(entry) {
      let isInherited = entry.queuedAt < startedAt - Int(Self.reportedAge.inMilliseconds)
      if let last = state.reported[uid] ?? (isInherited ? startedAt : nil),
        .milliseconds(now - last) < PodEventReporter.repeatInterval
      {
        continue
      }
      guard effects.report(PodEventReporter.queued(entry, for: store.resource, behind: holders))
      else { return }
      state.reported[uid] = now
    }
  }
}
