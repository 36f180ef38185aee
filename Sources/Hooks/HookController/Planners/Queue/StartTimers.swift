import Coordination
import Core
import HookStatus
import Kubernetes

/// Runs the start timeouts of one key's entries, and says which of them give way. Times are in Unix
/// milliseconds, because they outlive the leader in the entries' annotations.
struct StartTimers {
  private struct Turn {
    var beganAt: Int
    var idleSince: Int?
    /// How much of its timeout it had used when another Pod got its permit.
    var spent = 0
    var isRetry = false
    /// Its timeout begins no earlier than this.
    var notBefore = 0
  }

  /// A time that is further ahead comes from a wrong clock, and must not hold a timeout back until it is reached.
  private static let maximumSkew = 30_000

  /// The entries that have their turn and want permits, by UID.
  private var turns: [String: Turn] = [:]
  /// The UIDs of the entries that are paused. Their annotations are outdated when they return.
  private var paused: Set<String> = []
  /// The UIDs of the entries that have given way, and are not suspended.
  private var lapsed: Set<String> = []
  /// The difference between Unix time and the monotonic clock, in milliseconds.
  private var clockOffset: Int?

  /// Moves the timers with the wall clock if that has been set, so that no timeout ends early.
  mutating func followClock(of view: KeyView) {
    let offset = view.unixMilliseconds - Int(view.now.inMilliseconds)
    let jump = offset - (exchange(&clockOffset, with: offset) ?? offset)
    guard abs(jump) >= 1000 else { return }
    for (uid, turn) in turns {
      turns[uid]?.beganAt += jump
      turns[uid]?.idleSince = turn.idleSince.map { $0 + jump }
    }
  }

  /// Sorts entries by the beginning of their turns, so that none loses a permit to a later one. Those that a
  /// new leader finds go by what they lack, so that no two wait for each other's permits.
  func sorted(_ entries: [AdmittedEntry], now: Int) -> [AdmittedEntry] {
    func rank(_ turn: AdmittedEntry) -> (Int, Int, String) {
      let lacking = turn.heldCount > 0 ? turn.size - turn.heldCount : .max
      return (turns[turn.uid]?.beganAt ?? now, lacking, turn.uid)
    }
    return entries.sorted { rank($0) < rank($1) }
  }

  /// Sets ``AdmittedEntry/idleSince`` of each entry that could run, and does not.
  ///
  /// - Parameter admitted: All entries that are not suspended or gated, also those that have given way.
  mutating func update(
    _ entries: inout [AdmittedEntry], of admitted: [AdmittedEntry], shares: [String: Int], now: Int
  ) {
    let wereLapsed = exchange(&lapsed, with: Set(admitted.filter { !$0.hasTurn }.map(\.uid)))
    let known = exchange(&turns, with: [:])
    let returned = exchange(&paused, with: Set(entries.filter { $0.demand == 0 }.map(\.uid)))
    for (index, turn) in entries.enumerated() where turn.demand > 0 {
      let isNew = known[turn.uid] == nil && !returned.contains(turn.uid)
      var next =
        known[turn.uid] ?? Turn(beganAt: now, idleSince: isNew ? turn.entry.idleSince : nil)
      // An owner who restores a Job's place during its try has repaired it.
      if turn.runningCount > 0 || turn.entry.obstacle != nil || next.isRetry && !turn.isRetry {
        next = Turn(beganAt: next.beganAt)
      }
      // An owner has restored its place, and its Pods stay barred for a while.
      if wereLapsed.contains(turn.uid), !turn.isRetry, turn.runningCount == 0 {
        next = Turn(beganAt: now, notBefore: now + Int(Notice.lifetime.inMilliseconds))
      }
      next.isRetry = turn.isRetry
      if turn.heldCount + shares[turn.uid, default: 0] == 0 {
        next.spent = next.idleSince.map { now - $0 } ?? next.spent
        next.idleSince = nil
      } else if turn.runningCount == 0, turn.entry.obstacle == nil {
        let since = max(next.idleSince ?? now - next.spent, next.notBefore)
        let reported = [turn.entry.idleSince, turn.ranUntil].compactMap(\.self)
        next.idleSince = min(
          reported.filter { $0 < now + Self.maximumSkew }.reduce(since, max), now)
      }
      entries[index].idleSince = next.idleSince
      turns[turn.uid] = next
    }
  }

  /// Returns the entries that give way now.
  ///
  /// If a Job lacks its Pod because another has the quota, that one gives way first, and the Job gets a
  /// new timeout: in its first turn unless it has run, and in a later one unless that delays a new entry.
  ///
  /// - Parameters:
  ///   - delaysNewEntries: Whether an entry waits that has not given way.
  ///   - isAwaited: Whether a Pod or Job other than this one waits, or was refused.
  mutating func expire(
    _ entries: [AdmittedEntry], now: Int, delaysNewEntries: Bool,
    isAwaited: (AdmittedEntry) throws(KeyView.Query) -> Bool
  ) throws(KeyView.Query) -> [AdmittedEntry] {
    let overQuota = entries.filter { $0.overQuotaCount > 0 }
    var expired: [AdmittedEntry] = []
    var restarted: Set<String> = []
    for turn in entries where turn.givesWayAt ?? .max <= now {
      let keepsQuota = turn.entry.kind == .job && !turn.pods.isEmpty && !turn.hasRun
      let namespace = turn.entry.reference.namespace
      let blocked = overQuota.filter {
        keepsQuota && $0.uid != turn.uid && $0.entry.reference.namespace == namespace
      }
      guard try blocked.isEmpty ? isAwaited(turn) : true else { continue }
      expired.append(turn)
      let deserving = blocked.filter { $0.isRetry ? !delaysNewEntries : !$0.hasRun }
      restarted.formUnion(deserving.filter(\.lacksPod).map(\.uid))
    }
    for uid in restarted { turns[uid]?.idleSince = now }
    return expired.filter { !restarted.contains($0.uid) }
  }
}
