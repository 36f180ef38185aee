import Coordination
import Core
import HookStatus
import Kubernetes
import Logging
import PodContract

/// Resumes suspended Jobs and removes the gates of Pods when their turn comes. ``KeyScheduler`` decides,
/// and this sends the requests.
struct QueueController: Sendable {
  /// What the leader remembers about the queue of one key.
  struct Memory {
    fileprivate var scheduler = KeyScheduler()
    /// When each waiting entry last had its Event, in Unix milliseconds.
    fileprivate var reported: [String: Int] = [:]
  }

  /// How often places are renewed, and expiries and timeouts are noticed.
  private static let interval = Duration.milliseconds(500)
  /// An earlier leader has reported the entries that are this much older than the present one.
  private static let reportedAge = Duration.seconds(60)

  let store: HookStore
  /// Applies `QueueEntry.admissionPatch(of:)`.
  let admit: @Sendable (QueueEntry) async throws(KubernetesError) -> Void
  /// Returns false if the Event has to be offered again later.
  let report: @Sendable (PodEvent) -> Bool
  let time: any TimeSource
  let logger: Logger

  /// Takes one step for a key, and returns when the next is due without a change.
  func step(_ memory: inout Memory, _ view: KeyView) async -> Duration? {
    guard let queue = view.queue else { return nil }
    // Other entries need no reads, and their key may have no Lease that the watch could show.
    let isActive =
      memory.scheduler.hasPlaces
      || queue.entries.values.contains { $0.isWaiting && $0.obstacle != .earlierQueue }
    // `StoreMonitor` reports an outage, and the next step tries again.
    if (try? await step(&memory, queue, view, isActive: isActive)) == true { return time.now }
    let polls = isActive || memory.scheduler.hasPlaces || memory.scheduler.hasStartingEntries
    return polls ? time.now + Self.interval : nil
  }

  /// Returns whether something has changed.
  private func step(
    _ state: inout Memory, _ queue: KeyQueue, _ view: KeyView, isActive: Bool
  ) async throws(StoreError) -> Bool {
    let key = view.key
    var deadline: Duration { time.now + HookStore.timeout }
    let holders = isActive ? try await store.holders(key, deadline: deadline) : []
    let holderUIDs = Set(holders.compactMap(\.podUID))
    let permanentCount = view.pods.count {
      $0.isPermanent && !view.isStranded($0) && holderUIDs.contains($0.reference.uid)
    }
    let (reservations, obsolete) = state.scheduler.plan(
      queue, of: store.resource, holders: holders, permanentCount: permanentCount, now: time.now)
    var due: [QueueEntry] = []
    for reservation in reservations {
      var isDue = reservation.isWaiting
      var arrival: UInt64?
      var spare = Int.min
      for var waiter in reservation.waiters {
        // Two entries whose places were interleaved would wait for each other.
        waiter.arrival = arrival ?? waiter.arrival
        state.scheduler.willJoin(waiter)
        let (position, vacancies, length) = try await store.joinWaitQueue(
          waiter, for: reservation.entry, deadline: deadline)
        arrival = position.arrival
        state.scheduler.didJoin(waiter, at: position, length: length)
        if position.ahead >= vacancies { isDue = false }
        // Redis can put a new place before those of the same arrival, so the first one decides too.
        spare = max(spare, vacancies - position.ahead)
      }
      if isDue, spare >= reservation.entry.size { due.append(reservation.entry) }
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
      report(queue.entries, behind: holders, &state, view)
    }
    return hasChanged
  }

  private func admit(_ entry: QueueEntry, _ scheduler: inout KeyScheduler) async -> Bool {
    var metadata: Logger.Metadata = ["key": "\(entry.key)", "name": "\(entry.holder.displayName)"]
    do throws(KubernetesError) {
      try await admit(entry)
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
    _ entries: [String: QueueEntry], behind holders: [Holder], _ state: inout Memory,
    _ view: KeyView
  ) {
    state.reported = state.reported.filter { entries[$0.key] != nil }
    let now = time.unixMilliseconds
    let startedAt = now - Int((time.now - (view.leaderSince ?? time.now)).inMilliseconds)
    for (uid, entry) in entries where state.scheduler.isWaiting(entry) {
      let isInherited = entry.queuedAt < startedAt - Int(Self.reportedAge.inMilliseconds)
      if let last = state.reported[uid] ?? (isInherited ? startedAt : nil),
        .milliseconds(now - last) < PodEventReporter.repeatInterval
      {
        continue
      }
      guard report(PodEventReporter.queued(entry, for: store.resource, behind: holders))
      else { return }
      state.reported[uid] = now
    }
  }
}
