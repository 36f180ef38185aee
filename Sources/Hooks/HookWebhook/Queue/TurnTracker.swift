import Core
import HookStatus
import Kubernetes

/// Follows the admitted entries of one key. Each has its *turn* while it runs, or makes progress towards
/// that. Otherwise it is passed over, and gets a delay.
struct TurnTracker {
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
  /// The same while it waits for the Job controller, the scheduler or a kubelet, and has no warning.
  private static let slowTimeout = Duration.seconds(120)
  /// How long a Job keeps its turn while none of its Pods runs. The Job controller waits for 10 seconds
  /// after a Pod's failure, and for 20 after the second.
  private static let gapTimeout = Duration.seconds(30)
  /// Each is a request to the API server, for which the key's other rules wait.
  private static let lookupsPerDecision = 16

  /// By UID.
  private(set) var delays: [String: QueueDelay] = [:]
  private var progress: [String: Progress] = [:]
  /// The time of the last ``track(_:_:)``.
  private var now = Duration.zero
  private var isWebhookUnreachable = false

  /// Notes each contender's progress, and passes over those that have made none for too long.
  ///
  /// - Parameter isWebhookUnreachable: If true, no Job is to blame for lacking a Pod, now or before: the
  ///   outage may have begun while no Job waited that could show it.
  mutating func track(
    _ contenders: [Contender], isWebhookUnreachable: Bool, _ view: KeyView
  ) throws(KeyView.Query) {
    now = view.now
    self.isWebhookUnreachable = isWebhookUnreachable
    delays = delays.filter { view.queue?.entries[$0.key] != nil }
    if isWebhookUnreachable {
      // With Leases, a sidecar acquires through the webhook's Service too.
      delays = delays.filter { $0.value.stage != .noPod && $0.value.stage != .noGrant }
    }
    let known = exchange(&progress, with: [:])
    var lookups = 0
    for contender in contenders where contender.demand > 0 {
      let (uid, stage) = (contender.uid, contender.stage)
      var next =
        known[uid] ?? Progress(stage: stage, since: now, ranAt: contender.hasRun ? now : nil)
      if stage == .running || next.stage == .running { next.ranAt = now }
      defer { progress[uid] = next }
      if contender.isInOtherQueue, next.stage > .otherQueue {
        // The other hook has suspended it again, so this attempt has failed.
        let note = "Others go first. The other hook has suspended it again."
        if !next.isStuck {
          delays[uid] = QueueDelay(
            at: min(next.stage, .noGrant), note: note, after: delays[uid], view)
        }
        next = Progress(stage: stage, since: now, isStuck: true)
      } else if stage != next.stage {
        let isStuck = next.isStuck && contender.isInOtherQueue
        next = Progress(stage: stage, since: now, ranAt: next.ranAt, isStuck: isStuck)
      }
      if let delay = delays[uid], let obstacle = delay.stage, stage > obstacle,
        !contender.isInOtherQueue
      {
        // What has let this one through, such as a new node, will probably let the others through.
        if contender.hasRun {
          delays[uid] = nil
        } else if obstacle <= .noNode {
          endDelays(like: delay)
        }
      }
      if isWebhookUnreachable, stage == .noPod { (next.since, next.isStuck) = (now, false) }
      let timeout = stage == .unacknowledged ? Self.slowTimeout : Self.stageTimeout
      let isLate = stage == .failing || now >= next.since + timeout && !next.hasJustRun(now: now)
      guard isLate, !next.isStuck, stage != .gated, stage != .running, now >= next.nextLookup
      else { continue }
      lookups += 1
      if lookups > Self.lookupsPerDecision, contender.awaitsKubernetes(view) { continue }
      let warning = lookups <= Self.lookupsPerDecision ? try contender.warning(view) : nil
      next.nextLookup = now + Self.stageTimeout / 5
      // Only its Events tell a Pod that lacks a volume from one whose image is on its way.
      let isStarting = contender.awaitsKubernetes(view) && warning == nil
      if isStarting, now < next.since + Self.slowTimeout { continue }
      next.isStuck = true
      let note = "Others go first. \(contender.complaint)" + (warning.map { " \($0)" } ?? "")
      delays[uid] = QueueDelay(at: stage, note: note, after: delays[uid], view)
    }
  }

  /// Returns those that have their turn. Jobs that run come first, and of those the ones that need least,
  /// so that no two wait for each other's permits.
  func turns(among contenders: [Contender]) -> [Contender] {
    let turns = contenders.filter {
      progress[$0.uid]?.isStuck == false && !($0.stage == .gated && isRefused($0.entry))
        && (!$0.isWithdrawn || $0.hasRun || $0.entry.isWaiting)
        && !(isWebhookUnreachable && $0.stage == .noPod && !hasJustRun($0))
    }
    func rank(_ turn: Contender) -> Int {
      hasJustRun(turn) ? turn.size - turn.heldCount : .max
    }
    return turns.sorted { rank($0) < rank($1) }
  }

  func isStuck(_ contender: Contender) -> Bool { progress[contender.uid]?.isStuck == true }

  /// Whether it is still where it got stuck.
  func isTrying(_ contender: Contender) -> Bool {
    !contender.isInOtherQueue || delays[contender.uid]?.stage == .otherQueue
  }

  func hasJustRun(_ contender: Contender) -> Bool {
    progress[contender.uid]?.hasJustRun(now: now) == true
  }

  /// Whether the API server has refused to change an entry or its Job, and the delay has not ended.
  func isRefused(_ entry: QueueEntry) -> Bool {
    refusal(of: entry).map { now < $0.retryAt } ?? false
  }

  mutating func didUpdate(_ entry: QueueEntry) {
    if let delay = refusal(of: entry) { endDelays(like: delay) }
  }

  mutating func didFailToUpdate(_ entry: QueueEntry, because reason: String, _ view: KeyView) {
    let uid = (view.queue?.job(of: entry) ?? entry).reference.uid
    let note = "The queue may not update it: \(reason.truncated(toBytes: 512))"
    delays[uid] = QueueDelay(at: nil, note: note, after: delays[uid], view)
  }

  private func refusal(of entry: QueueEntry) -> QueueDelay? {
    let delay = delays[entry.ownerUID ?? ""] ?? delays[entry.reference.uid]
    return delay?.stage == nil ? delay : nil
  }

  private mutating func endDelays(like delay: QueueDelay) {
    delays = delays.filter { $0.value.stage != delay.stage }
  }
}
