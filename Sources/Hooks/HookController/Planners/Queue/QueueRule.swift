import Coordination
import Core
import HookFacts
import HookStatus
import Kubernetes
import PodContract

/// Resumes Jobs and ungates Pods in their order, and requeues those that run nothing for too long.
///
/// ``QueuePlan`` gives permits to the entries that have their turn, and then to those that ``QueueOrder``
/// chooses. ``StartTimers`` says who gives way, and ``JobSuspender`` takes their Pods.
/// docs/concepts/queue.md states the rules for users.
struct QueueRule: KeyRule {
  /// How often places are renewed, and the store is read.
  private static let interval = Duration.milliseconds(500)
  /// The same while the store is watched, and each turn runs.
  private static let quietInterval = Duration.seconds(5)
  /// How long the rule waits for the cache to show a write. The places outlast this.
  private static let cacheTimeout = Duration.seconds(2)
  /// After how many milliseconds a start timeout is stored for the next leader. Most end sooner.
  private static let storeDelay = 5000

  /// The UIDs of the Jobs whose Pods a quota has refused. Its planner sets this before each decision.
  var jobsOverQuota: Set<String> = []
  /// The entries that had their turn in the last decision.
  private(set) var turns: [AdmittedEntry] = []
  private(set) var refusals = RefusedWrites()
  private var timers = StartTimers()
  private var order = QueueOrder()
  private var places = QueuePlaces()
  private var suspender = JobSuspender()
  private var replacements = Replacements()
  /// The versions that this rule has replaced, by UID.
  private var written: [String: (version: String, at: Duration)] = [:]

  mutating func decide(_ view: KeyView) throws(KeyView.Query) -> Decision {
    var decision = Decision()
    guard let queue = view.queue else { return decision }
    let hasBarredPods = view.pods.contains {
      $0.condition == .withdrawn && !$0.hasEnded && $0.withdrawnBy == .queue
    }
    if queue.entries.isEmpty, places.isEmpty, !hasBarredPods {
      self = QueueRule()
      return decision
    }
    written = written.filter {
      queue.entries[$0]?.version == $1.version && view.now < $1.at + Self.cacheTimeout
    }
    guard written.isEmpty, let record = try view.record(allowsCached: true) else {
      decision.decideAgain(at: view.now + Self.interval)
      return decision
    }
    let permanentCount = view.permanentCount(in: record)
    let admitted = admitted(of: queue, permanentCount: permanentCount, record, view)
    let now = view.unixMilliseconds
    timers.followClock(of: view)
    turns = timers.sorted(admitted.filter { $0.hasTurn && canUngate($0, view) }, now: now)
    replacements.update(record, view)
    var plan = QueuePlan(turns, record, replacements)
    timers.update(&turns, of: admitted, shares: plan.shares, now: now)
    let candidates = QueueOrder.Candidates(
      queue: queue, turns: turns, refusals: refusals, permanentCount: permanentCount, view: view)
    try order.add(candidates, to: &plan, places, record)
    let ended = try endTurns(admitted, plan, candidates)

    var actions = places.update(to: plan, turns: turns, queue, record)
    actions += plan.admissions.filter(view.hasSettled).flatMap { admit($0, record, view) }
    actions += ended.map { Self.requeue($0, now: now) }
    actions += turns.filter { !ended.contains($0.entry) }.compactMap {
      Self.storeProgress(of: $0, now: now)
    }
    actions += try suspender.actions(for: admitted, record, view)
    actions += Self.tidy(queue) + refusals.probe(in: queue)
    decision.actions = actions.filter { refusals.isDue($0.entryUID ?? "", now: view.now) }

    let isQuiet = admitted.allSatisfy(\.isSteady) && !replacements.isPending
    let isAwaited = order.isBusy || queue.hasWaiters
    let mayJoin = view.pods.contains { $0.stage == .starting }
    if !isQuiet || isAwaited || mayJoin || !places.isEmpty || !actions.isEmpty {
      let isSlow = isQuiet && view.isStoreWatched && plan.admissions.isEmpty
      decision.decideAgain(at: view.now + (isSlow ? Self.quietInterval : Self.interval))
    }
    return decision
  }

  mutating func didPerform(_ action: KeyAction, now: Duration) {
    switch action {
    case .leave(let waiter): places.didLeave(waiter)
    case .post(let notice): suspender.didPost(notice)
    case .setState(let entry, let state, let times) where state != nil || times != entry.times:
      written[entry.reference.uid] = (entry.version, now)
    default: break
    }
    if let uid = action.entryUID { refusals.didWrite(to: uid) }
  }

  mutating func wasRefused(_ action: KeyAction, because reason: String, _ view: KeyView)
    -> Duration?
  {
    let isSkipped = refusals.record(action, because: reason, now: view.now)
    return view.now + (isSkipped ? Self.interval / 10 : Self.interval)
  }

  private func admitted(
    of queue: KeyQueue, permanentCount: Int, _ record: KeyRecord, _ view: KeyView
  ) -> [AdmittedEntry] {
    let podsOfJobs = Dictionary(grouping: view.pods, by: \.jobUID)
    let pods = Dictionary(grouping: view.pods, by: \.reference.uid)
    return queue.active.compactMap { entry in
      guard !entry.isWaiting, queue.job(of: entry) == nil, entry.job?.isManagedByKueue != true
      else { return nil }
      let uid = entry.reference.uid
      return AdmittedEntry(
        entry, pods: podsOfJobs[uid] ?? pods[uid] ?? [], room: entry.length - permanentCount,
        hasGivenWay: entry.times.isRequeued || refusals.endsTurn(of: uid),
        isOverQuota: jobsOverQuota.contains(uid), record, view)
    }
  }

  /// False if nothing of an entry runs, and the API server refuses to remove its Pod's gate.
  private func canUngate(_ turn: AdmittedEntry, _ view: KeyView) -> Bool {
    guard turn.holders.isEmpty, let pod = turn.waitingPods.first?.entry else { return true }
    return !pod.isWaiting || refusals.isDue(pod.reference.uid, now: view.now)
  }

  /// Returns the entries to requeue.
  private mutating func endTurns(
    _ admitted: [AdmittedEntry], _ plan: QueuePlan, _ candidates: QueueOrder.Candidates
  ) throws(KeyView.Query) -> [QueueEntry] {
    let view = candidates.view
    var ended = try timers.expire(turns, now: view.unixMilliseconds, delaysNewEntries: order.isBusy)
    {
      [order] turn throws(KeyView.Query) in
      if plan.unserved.contains(where: { $0 != turn.uid }) { return true }
      return order.hasRequeued && turn.lacksPod ? true : try view.wasRefused() == true
    }
    // A lock does not stay free for a requeued Job that still lacks its permit.
    for turn in turns where turn.isRetry && turn.entry.obstacle == .laterQueue {
      let isAwaited = order.isBusy || plan.unserved.contains { $0 == order.hourlyUID }
      if try isAwaited ? true : view.wasRefused() == true { ended.append(turn) }
    }
    ended += admitted.filter { !$0.hasTurn && !$0.entry.times.isRequeued }
    guard candidates.permanentCount > 0 else { return ended.map(\.entry) }
    // Nor does it for a Job whose permits can never be free.
    return ended.map(\.entry)
      + candidates.queue.fronts {
        $0.hasOtherKey
          && $0.size + candidates.permanentCount > $0.length
      }
  }

  private static func requeue(_ entry: QueueEntry, now: Int) -> KeyAction {
    var times = entry.times
    times.requeuedAt = max(now, entry.idleSince ?? 0)
    return .setState(entry, nil, times)
  }

  /// Returns the write that brings an entry's label and annotations up to date, if they are not.
  private static func storeProgress(of turn: AdmittedEntry, now: Int) -> KeyAction? {
    var times = turn.runningCount > 0 ? QueueTimes() : turn.entry.times
    if let since = turn.idleSince, now >= since + storeDelay {
      times.idleSince = max(since, times.idleSince ?? 0)
    }
    // A kubelet may report only the end of a short run.
    if !turn.isRetry { times.requeuedAt = nil }
    let job = turn.entry.job
    let hasStarted = turn.hasRun && job?.isStarted == false && job?.isSuspended == false
    guard hasStarted || times != turn.entry.times else { return nil }
    return .setState(turn.entry, hasStarted ? .started : nil, times)
  }

  /// Leaves Kueue's Jobs to it, and restarts the deadlines of suspended ones.
  private static func tidy(_ queue: KeyQueue) -> [KeyAction] {
    queue.active.compactMap { entry in
      guard let job = entry.job else { return nil }
      if job.isManagedByKueue { return .dequeue(entry) }
      return entry.isWaiting && job.isAcknowledged ? .clearStartTime(entry) : nil
    }
  }

  private func admit(_ entry: QueueEntry, _ record: KeyRecord, _ view: KeyView) -> [KeyAction] {
    var times = entry.times
    // A Job's Pod has no timeout of its own.
    if view.queue?.job(of: entry) == nil {
      times.idleSince = max(view.unixMilliseconds, (times.requeuedAt ?? 0) + 1)
    }
    // In its hourly try, a Job keeps its lock like any other, and queues for its permit by submission.
    if entry.reference.uid == order.hourlyUID, entry.obstacle == .laterQueue {
      times.requeuedAt = nil
    }
    let admission = KeyAction.setState(entry, entry.isWaiting ? .admitted : nil, times)
    let setsLength = entry.kind == .pod && record.length != entry.length
    return setsLength ? [.setLength(entry.length), admission] : [admission]
  }
}
