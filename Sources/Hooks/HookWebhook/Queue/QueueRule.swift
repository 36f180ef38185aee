import Coordination
import HookStatus
import Kubernetes
import PodContract

/// Resumes Jobs and ungates Pods in their order, and suspends again the Jobs that cannot start.
///
/// ``TurnTracker`` says which admitted entries have their turn. ``QueuePlan`` gives permits to those, and
/// then to the first waiting entry of each namespace. ``JobSuspender`` suspends the Jobs that get none.
/// No Job is resumed or passed over for lack of a Pod while ``ReachabilityCheck`` fails.
/// docs/concepts/queue.md states the rules for users.
struct QueueRule: KeyRule {
  /// How often places are renewed, and the store is read.
  private static let interval = Duration.milliseconds(500)

  private(set) var tracker = TurnTracker()
  private(set) var reachability = ReachabilityCheck()
  private var suspender = JobSuspender()
  /// The version in which an entry was admitted, by UID, while the cache still shows that.
  private var admitted: [String: String] = [:]
  /// The places that may exist in the store, by their IDs.
  private var places: [String: Holder] = [:]
  /// The arrival of each namespace's first entry. An entry that overtakes it inherits that.
  private var arrivals: [String: UInt64] = [:]
  private var frontUIDs: Set<String> = []
  /// Whether the other places are given up, because a sidecar has joined the wait queue behind them.
  private var isYielding = false

  mutating func decide(_ view: KeyView) throws(KeyView.Query) -> Decision {
    var decision = Decision()
    guard let queue = view.queue else { return decision }
    admitted = admitted.filter { queue.entries[$0.key]?.version == $0.value }
    if queue.entries.isEmpty, places.isEmpty { return decision }
    guard let record = try view.record(allowsCached: true) else {
      decision.decideAgain(at: view.now + Self.interval)
      return decision
    }
    let permanentCount = view.permanentCount(in: record)
    let (contenders, waiting) = sort(queue, permanentCount: permanentCount, record, view)
    let wakes = try checkReachability(for: contenders, waiting, view)
    try tracker.track(contenders, isWebhookUnreachable: reachability.isOutage, view)
    let turns = tracker.turns(among: contenders)
    let stuck = contenders.filter(tracker.isStuck)
    let ready = waiting.filter { entry in
      if reachability.isOutage, entry.kind == .job { return false }
      guard let delay = tracker.delays[entry.reference.uid] else { return true }
      // While nothing can start, one entry keeps trying.
      return view.now >= delay.retryAt || delay.stage != nil && stuck.isEmpty
    }
    var plan = QueuePlan(turns, record)
    let fronts = fronts(among: ready, of: queue, permanentCount: permanentCount, record)
    enqueue(fronts, behind: turns, in: &plan, permanentCount: permanentCount, record, view)
    decision.actions = updatePlaces(plan, contenders, record) + wakes
    for entry in plan.admissions
    where admitted[entry.reference.uid] == nil && !tracker.isRefused(entry) {
      if entry.kind == .job {
        if !reachability.hasFailed { try reachability.run(with: [entry], view) }
        if reachability.hasFailed { continue }
      }
      if entry.kind == .pod, record.length != entry.length {
        decision.actions.append(.setLength(entry.length))
      }
      decision.actions.append(.setState(entry, .admitted))
    }
    // Its Pod stays pending, so that an autoscaler sees it.
    let hopeful = stuck.filter {
      tracker.isTrying($0) && $0.heldCount == 0 && record.usedCount + $0.size <= $0.entry.length
        && !(reachability.isOutage && $0.stage == .noGrant)
    }
    let survivor = hopeful.first { $0.stage == .noNode && $0.entry.job != nil } ?? hopeful.first
    for contender in contenders where !tracker.isRefused(contender.entry) {
      let hasRoom = plan.shares[contender.uid].map { $0 > 0 } ?? (contender.uid == survivor?.uid)
      let isOvertaken = contender.demand > 0 && !hasRoom
      decision.actions += try suspender.actions(
        for: contender, isOvertaken: isOvertaken, hasJustRun: tracker.hasJustRun(contender), view)
    }
    decision.actions += suspender.renewNotices(view)
    for entry in queue.entries.values where entry.isWaiting && !tracker.isRefused(entry) {
      guard let job = entry.job, job.hasStartTime, job.isAcknowledged else { continue }
      decision.actions.append(.clearStartTime(entry))
    }
    let isSettled = contenders.allSatisfy { $0.demand == 0 || $0.stage == .running }
    let isWanted =
      !waiting.isEmpty || !turns.isEmpty && view.pods.contains { $0.stage == .starting }
    if !isSettled || isWanted || !places.isEmpty || !decision.actions.isEmpty {
      decision.decideAgain(at: view.now + Self.interval)
    }
    return decision
  }

  mutating func didPerform(_ action: KeyAction, now: Duration) {
    switch action {
    case .leave(let waiter): places[waiter.id] = nil
    case .post(let notice): suspender.didPost(notice)
    case .clearStartTime(let job): tracker.didUpdate(job)
    case .setState(let entry, let state):
      tracker.didUpdate(entry)
      guard state == .admitted else { return }
      admitted[entry.reference.uid] = entry.version
      // A Job's further Pod does not use its namespace's place.
      if frontUIDs.contains(entry.reference.uid) { arrivals[entry.reference.namespace] = nil }
    default: break
    }
  }

  mutating func wasRefused(_ action: KeyAction, because reason: String, _ view: KeyView)
    -> Duration?
  {
    let uid: String
    switch action {
    case .setState(let entry, _), .clearStartTime(let entry): uid = entry.reference.uid
    case .setCondition(let pod, _): uid = pod.uid
    default: return nil
    }
    guard let entry = view.queue?.entries[uid] else { return nil }
    tracker.didFailToUpdate(entry, because: reason, view)
    arrivals[entry.reference.namespace] = nil
    return view.now + Self.interval / 10
  }

  /// Returns the admitted entries in their order, and those that wait for this hook.
  private func sort(
    _ queue: KeyQueue, permanentCount: Int, _ record: KeyRecord, _ view: KeyView
  ) -> (contenders: [Contender], waiting: [QueueEntry]) {
    let podsOfJobs = Dictionary(grouping: view.pods, by: \.controller)
    let pods = Dictionary(view.pods.map { ($0.reference.uid, $0) }) { $1 }
    let admitted = Set(admitted.keys)
    var contenders: [Contender] = []
    var waiting: [QueueEntry] = []
    for (uid, entry) in queue.entries where queue.job(of: entry) == nil {
      let own =
        entry.kind == .job ? podsOfJobs[entry.controller] ?? [] : pods[uid].map { [$0] } ?? []
      // The Job controller could still delete the Pods of an earlier attempt after they have started.
      let isBeingSuspended =
        entry.job.map { !$0.isAcknowledged || $0.hasStartTime } == true
        || own.contains { $0.condition == .withdrawn && !$0.isBeingDeleted && !$0.hasEnded }
      if !entry.isWaiting || admitted.contains(uid)
        || isBeingSuspended && tracker.delays[uid] == nil
      {
        let room = entry.length - permanentCount
        contenders.append(Contender(entry, pods: own, room: room, admitted: admitted, record, view))
      } else if entry.size > 0, entry.obstacle != .earlierQueue, !isBeingSuspended {
        waiting.append(entry)
      }
    }
    return (contenders.sorted { queue.isAhead($0.entry, of: $1.entry) }, waiting)
  }

  /// Checks while a Job lacks a Pod, and after a failure. Returns the actions for the end of that.
  private mutating func checkReachability(
    for contenders: [Contender], _ waiting: [QueueEntry], _ view: KeyView
  ) throws(KeyView.Query) -> [KeyAction] {
    let podless = contenders.filter { $0.stage == .noPod && $0.demand > 0 }
    let hadFailed = reachability.hasFailed
    if hadFailed || !podless.allSatisfy(tracker.isStuck) {
      try reachability.run(with: waiting, view)
    }
    // The Job controller would wait for up to a minute before its next attempt.
    return hadFailed && !reachability.hasFailed ? podless.map { .wake($0.entry.controller) } : []
  }

  /// Returns the entry of each namespace that goes next.
  private func fronts(
    among ready: [QueueEntry], of queue: KeyQueue, permanentCount: Int, _ record: KeyRecord
  ) -> [QueueEntry] {
    func failedAt(_ entry: QueueEntry) -> Int? { tracker.delays[entry.reference.uid]?.failedAt }
    return Dictionary(grouping: ready, by: \.reference.namespace).values.compactMap { own in
      // One that does not fit keeps a place only while that keeps no permit from others.
      var candidates = own.filter { $0.size + permanentCount <= $0.length }
      if candidates.isEmpty {
        candidates = own.filter {
          record.grants.count >= $0.limit ?? max($0.length, record.length ?? 0)
        }
      }
      // One that has been passed over goes behind all that were waiting then, so it delays each only once.
      let oldest = candidates.map { failedAt($0) ?? $0.queuedAt }.min() ?? 0
      return candidates.filter { failedAt($0) ?? 0 <= oldest }.min(by: queue.isAhead)
    }
  }

  /// Lets the namespaces and the Pods that wait on nodes take turns, in the order of the store.
  private mutating func enqueue(
    _ fronts: [QueueEntry], behind turns: [Contender], in plan: inout QueuePlan,
    permanentCount: Int, _ record: KeyRecord, _ view: KeyView
  ) {
    let served = Set(turns.flatMap { [$0.uid] + $0.pods.map(\.reference.uid) })
      .union(places.values.compactMap(\.podUID))
    var unplaced = Dictionary(fronts.map { ($0.reference.uid, $0) }) { $1 }
    // Nil stands for a Pod on a node.
    var order: [QueueEntry?] = []
    for uid in record.waiters.map({ $0.podUID ?? "" }) {
      let front = unplaced.removeValue(forKey: uid)
      if front != nil || !served.contains(uid) { order.append(front) }
    }
    order += unplaced.values.sorted { $0.queuedAt < $1.queuedAt }
    if order.contains(nil) { plan.protect(turns) }
    frontUIDs = Set(fronts.map(\.reference.uid))
    let known = exchange(&arrivals, with: [:])
    for (index, front) in order.enumerated() {
      guard let front else {
        plan.addWaiter()
        continue
      }
      let namespace = front.reference.namespace
      // This is what Redis would assign, and in a Lease it is behind all others too.
      let arrival = known[namespace] ?? UInt64(clamping: view.unixMilliseconds * 1000)
      arrivals[namespace] = arrival
      let fits = front.size + permanentCount <= front.length
      plan.addFront(front, arrival: arrival, isNext: index == 0 && fits)
    }
  }

  private mutating func updatePlaces(
    _ plan: QueuePlan, _ contenders: [Contender], _ record: KeyRecord
  ) -> [KeyAction] {
    let isBehind = plan.chosen.contains { entry, pod in
      let ahead = record.waiters.firstIndex { $0.podUID == pod.reference.uid } ?? 0
      return ahead > 0 && record.usedCount + ahead >= entry.length
    }
    isYielding = isBehind || isYielding && !plan.chosen.isEmpty
    let wanted = plan.podPlaces + (isYielding ? [] : plan.otherPlaces)
    let inherited = contenders.flatMap(\.waitingPods).map(\.state).filter {
      $0.isSidecarRunning && $0.condition != .withdrawn
    }
    let kept = Set(wanted.map(\.waiter.id) + inherited.map(\.claimID))
    // Recorded first, because a request that fails may still take effect.
    for (waiter, holder) in wanted { places[waiter.id] = holder }
    return wanted.map { .join($0, as: $1) }
      + places.keys.filter { !kept.contains($0) }.sorted().map { .leave(Waiter(id: $0)) }
  }
}

extension QueueEntry {
  /// How a Job's Pods refer to it.
  fileprivate var controller: ControllerReference {
    ControllerReference(kind: "Job", namespace: reference.namespace, name: reference.name)
  }
}
