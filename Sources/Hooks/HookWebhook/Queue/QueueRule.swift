import Coordination
import Core
import HookStatus
import Kubernetes
import PodContract

/// Resumes Jobs and ungates Pods in their order, and suspends again the Jobs that cannot start.
///
/// An admitted entry has its *turn* while it runs, or makes progress towards that. Those that have their
/// turn get permits first, and then the first waiting entry of each namespace. docs/concepts/queue.md
/// states the rules for users.
struct QueueRule: KeyRule {
  private struct Progress {
    var stage: Contender.Stage
    var since: Duration
    /// When one of its Pods last ran.
    var ranAt: Duration?
    /// Whether it has stayed in its stage for too long.
    var isStuck = false
    var nextLookup = Duration.zero

    func hasJustRun(now: Duration) -> Bool {
      stage != .failing && ranAt.map { now < $0 + gapTimeout } ?? false
    }
  }

  /// How long an entry may stay in one stage. A node's resources become free a little after a permit.
  private static let stageTimeout = Duration.seconds(10)
  /// The same while the Job controller lags, or a kubelet starts the Pod without complaint.
  private static let slowTimeout = Duration.seconds(120)
  /// How long a Job keeps its turn while none of its Pods runs. The Job controller waits for 10 seconds
  /// after a Pod's failure, and for 20 after the second.
  private static let gapTimeout = Duration.seconds(30)
  /// How often places are renewed, and the store is read.
  private static let interval = Duration.milliseconds(500)
  /// Each is a request to the API server, for which the key's other rules wait.
  private static let lookupsPerDecision = 16

  /// The entries that have been passed over, by UID, like all other dictionaries here.
  private(set) var delays: [String: QueueDelay] = [:]
  private var progress: [String: Progress] = [:]
  /// The version in which an entry was admitted, while the cache still shows that.
  private var admitted: [String: String] = [:]
  /// When the notice `withdrawn` was last posted for a Pod, at the earliest.
  private var barredAt: [String: Duration] = [:]
  /// The places that may exist in the store, by their IDs.
  private var places: [String: Holder] = [:]
  /// The arrival of each namespace's first entry. An entry that overtakes it inherits that.
  private var arrivals: [String: UInt64] = [:]
  /// Whether the other places are given up, because a sidecar has joined the wait queue behind them.
  private var isYielding = false
  private var decidedAt = Duration.zero

  mutating func decide(_ view: KeyView) throws(KeyView.Query) -> Decision {
    var decision = Decision()
    guard let queue = view.queue else { return decision }
    decidedAt = view.now
    delays = delays.filter { queue.entries[$0.key] != nil }
    admitted = admitted.filter { queue.entries[$0.key]?.version == $0.value }
    barredAt = barredAt.filter { queue.entries[$0.key] != nil }
    if queue.entries.isEmpty, places.isEmpty { return decision }
    guard let record = try view.record(allowsCached: true) else {
      decision.decideAgain(at: view.now + Self.interval)
      return decision
    }
    let permanentCount = view.permanentCount(in: record)
    let (contenders, waiting) = sort(queue, permanentCount: permanentCount, record, view)
    try track(contenders, view)
    let turns = turns(among: contenders, now: view.now)
    let stuck = contenders.filter { $0.demand > 0 && progress[$0.uid]?.isStuck == true }
    let ready = waiting.filter { entry in
      guard let delay = delays[entry.reference.uid] else { return true }
      // While nothing can start, one entry keeps trying.
      return view.now >= delay.retryAt || delay.stage != nil && stuck.isEmpty
    }
    var plan = QueuePlan(turns, record)
    let fronts = fronts(among: ready, of: queue, permanentCount: permanentCount, record)
    enqueue(fronts, behind: turns, in: &plan, permanentCount: permanentCount, record, view)
    decision.actions = updatePlaces(plan, contenders, record)
    for entry in plan.admissions where admitted[entry.reference.uid] == nil && !isRefused(entry) {
      if entry.kind == .pod, record.length != entry.length {
        decision.actions.append(.setLength(entry.length))
      }
      decision.actions.append(.setState(entry, .admitted))
    }
    // Its Pod stays pending, so that an autoscaler sees it.
    let hopeful = stuck.filter {
      $0.heldCount == 0 && record.usedCount + $0.size <= $0.entry.length
    }
    let survivor = hopeful.first { $0.stage == .noNode && $0.entry.job != nil } ?? hopeful.first
    for contender in contenders where !isRefused(contender.entry) {
      let hasRoom = plan.shares[contender.uid].map { $0 > 0 } ?? (contender.uid == survivor?.uid)
      let isOvertaken = contender.demand > 0 && !hasRoom
      decision.actions += try settle(contender, isOvertaken: isOvertaken, view)
    }
    decision.actions += renewBars(view)
    for entry in queue.entries.values where entry.isWaiting && !isRefused(entry) {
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
    case .post(let notice): barredAt[notice.podUID] = decidedAt
    case .setState(let entry, let state):
      if let delay = refusal(of: entry) { endDelays(like: delay) }
      guard state == .admitted else { return }
      admitted[entry.reference.uid] = entry.version
      if progress[entry.ownerUID ?? ""] == nil { arrivals[entry.reference.namespace] = nil }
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
    let owner = entry.ownerUID.flatMap { view.queue?.entries[$0]?.reference.uid } ?? uid
    let note = "The queue may not update it: \(reason.truncated(toBytes: 512))"
    delays[owner] = QueueDelay(at: nil, note: note, after: delays[owner], view)
    arrivals[entry.reference.namespace] = nil
    return view.now + Self.interval / 10
  }

  // MARK: Whose turn it is

  /// Returns the admitted entries in their order, and those that wait for this hook.
  private func sort(
    _ queue: KeyQueue, permanentCount: Int, _ record: KeyRecord, _ view: KeyView
  ) -> (contenders: [Contender], waiting: [QueueEntry]) {
    let podsOfJobs = Dictionary(grouping: view.pods, by: \.controller)
    let pods = Dictionary(view.pods.map { ($0.reference.uid, $0) }) { $1 }
    let admitted = Set(admitted.keys)
    var contenders: [Contender] = []
    var waiting: [QueueEntry] = []
    for (uid, entry) in queue.entries where queue.entries[entry.ownerUID ?? ""] == nil {
      let job = ControllerReference(
        kind: "Job", namespace: entry.reference.namespace, name: entry.reference.name)
      let own = entry.kind == .job ? podsOfJobs[job] ?? [] : pods[uid].map { [$0] } ?? []
      // The Job controller could still delete the Pods of an earlier attempt after they have started.
      let isBeingSuspended =
        entry.job.map { !$0.isAcknowledged || $0.hasStartTime } == true
        || own.contains { $0.condition == .withdrawn && !$0.isBeingDeleted }
      if !entry.isWaiting || admitted.contains(uid) || isBeingSuspended && delays[uid] == nil {
        let room = entry.length - permanentCount
        contenders.append(Contender(entry, pods: own, room: room, admitted: admitted, record, view))
      } else if entry.size > 0, entry.obstacle != .earlierQueue, !isBeingSuspended {
        waiting.append(entry)
      }
    }
    return (contenders.sorted { queue.isAhead($0.entry, of: $1.entry) }, waiting)
  }

  /// Notes each contender's progress, and passes over those that have made none for too long.
  private mutating func track(_ contenders: [Contender], _ view: KeyView) throws(KeyView.Query) {
    let known = exchange(&progress, with: [:])
    var lookups = 0
    for contender in contenders where contender.demand > 0 {
      let (uid, stage, now) = (contender.uid, contender.stage, view.now)
      var next =
        known[uid] ?? Progress(stage: stage, since: now, ranAt: contender.hasRun ? now : nil)
      if stage == .running || next.stage == .running { next.ranAt = now }
      if stage != next.stage { next = Progress(stage: stage, since: now, ranAt: next.ranAt) }
      defer { progress[uid] = next }
      if let delay = delays[uid], let obstacle = delay.stage, stage > obstacle {
        // What has let this one through, such as a new node, will probably let the others through.
        if contender.hasRun {
          delays[uid] = nil
        } else if obstacle <= .noNode {
          endDelays(like: delay)
        }
      }
      let timeout = stage == .unacknowledged ? Self.slowTimeout : Self.stageTimeout
      let isLate = stage == .failing || now >= next.since + timeout && !next.hasJustRun(now: now)
      guard isLate, !next.isStuck, stage != .gated, stage != .running, now >= next.nextLookup
      else { continue }
      lookups += 1
      if lookups > Self.lookupsPerDecision, stage == .noSidecar { continue }
      let warning = lookups <= Self.lookupsPerDecision ? try contender.warning(view) : nil
      next.nextLookup = now + Self.stageTimeout / 5
      // Only its Events tell a Pod that lacks a volume from one whose image is on its way.
      if stage == .noSidecar, warning == nil, now < next.since + Self.slowTimeout { continue }
      next.isStuck = true
      let note = ["Others go first.", contender.complaint, warning].compactMap(\.self).joined(
        separator: " ")
      delays[uid] = QueueDelay(at: stage, note: note, after: delays[uid], view)
    }
  }

  /// Returns those that have their turn. Jobs that run come first, and of those the ones that need least,
  /// so that no two wait for each other's permits.
  private func turns(among contenders: [Contender], now: Duration) -> [Contender] {
    let turns = contenders.filter {
      progress[$0.uid]?.isStuck == false && !($0.stage == .gated && isRefused($0.entry))
        && (!$0.isWithdrawn || $0.hasRun || $0.entry.isWaiting)
    }
    func rank(_ turn: Contender) -> Int {
      progress[turn.uid]?.hasJustRun(now: now) == true ? turn.size - turn.heldCount : .max
    }
    return turns.sorted { rank($0) < rank($1) }
  }

  /// Returns the entry of each namespace that goes next.
  private func fronts(
    among ready: [QueueEntry], of queue: KeyQueue, permanentCount: Int, _ record: KeyRecord
  ) -> [QueueEntry] {
    func failedAt(_ entry: QueueEntry) -> Int? { delays[entry.reference.uid]?.failedAt }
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
    permanentCount: Int,
    _ record: KeyRecord, _ view: KeyView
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

  private func isRefused(_ entry: QueueEntry) -> Bool {
    refusal(of: entry).map { decidedAt < $0.retryAt } ?? false
  }

  /// A Job has the delays of its Pods.
  private func refusal(of entry: QueueEntry) -> QueueDelay? {
    let delay = delays[entry.ownerUID ?? ""] ?? delays[entry.reference.uid]
    return delay?.stage == nil ? delay : nil
  }

  private mutating func endDelays(like delay: QueueDelay) {
    delays = delays.filter { $0.value.stage != delay.stage }
  }

  // MARK: Suspending again

  /// Marks a Job that has run. Suspends one that has not and is overtaken, in three steps: it labels the
  /// Pods, `renewBars` posts their notices, and a later read shows that none of them has acquired.
  private func settle(
    _ contender: Contender, isOvertaken: Bool, _ view: KeyView
  ) throws(KeyView.Query) -> [KeyAction] {
    let (entry, pods) = (contender.entry, contender.pods)
    if entry.job?.isStarted != false {
      // The label has changed the Job's version, so no earlier suspension can take effect.
      return pods.filter { $0.condition == .withdrawn }.map { .setCondition($0.reference, nil) }
    }
    if contender.hasRun {
      return entry.job?.isSuspended == true ? [] : [.setState(entry, .started)]
    }
    // The status of a Pod that has held, or whose node is silent, may not show yet that it has run.
    guard isOvertaken || contender.isWithdrawn, contender.canBeSuspended,
      progress[contender.uid]?.hasJustRun(now: view.now) != true,
      !pods.contains(where: view.isStranded)
    else { return [] }
    let unlabeled = pods.filter { $0.condition != .withdrawn }
    guard unlabeled.isEmpty else {
      return unlabeled.map { .setCondition($0.reference, .withdrawn) }
    }
    // A Pod without a node starts with its label in place.
    for pod in pods where pod.node != nil {
      guard let postedAt = barredAt[pod.reference.uid], view.now - postedAt < Notice.lifetime / 2,
        let record = try view.record(allowsCached: false),
        record.grant(boundTo: pod.reference.uid) == nil
      else { return [] }
    }
    return [.setState(entry, .waiting)]
  }

  /// Posts the notices until the Job controller has deleted the Pods.
  private func renewBars(_ view: KeyView) -> [KeyAction] {
    view.pods.filter { pod in
      pod.condition == .withdrawn && pod.node != nil
        && view.queue?.entries[pod.reference.uid] != nil
        && barredAt[pod.reference.uid].map { view.now - $0 >= Notice.interval } ?? true
    }.map { .post(Notice(.withdrawn, key: view.key, podUID: $0.reference.uid)) }
  }
}
