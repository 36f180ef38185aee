import Coordination
import HookFacts
import HookStatus
import Kubernetes
import PodContract

/// Divides the permits of a key, in the order of its calls: which entries to admit, and which places to
/// hold in the store's wait queue.
///
/// A place keeps Pods that wait on nodes, and new admissions, from taking a permit. It grants nothing.
struct QueuePlan {
  typealias Place = (waiter: Waiter, holder: Holder)

  /// The arrivals of places that are ahead of all other waiters, except in etcd, which ignores arrivals.
  /// A Pod's is also ahead of those that are kept for Pods that do not exist yet.
  private static let podArrival: UInt64 = 0
  static let turnArrival: UInt64 = 1
  /// The most places of either kind. A Lease can store twice as many.
  private static let maximumPlaces = 50

  private(set) var admissions: [QueueEntry] = []
  /// The Pods that may take a permit now.
  private(set) var chosen: [AdmittedEntry.Pod] = []
  /// How many further permits each turn may take now, by UID.
  private(set) var shares: [String: Int] = [:]
  /// The UIDs of the entries and Pods that want more than is free.
  private(set) var unserved: Set<String> = []
  private var placeholders: [Place] = []
  private var fronts: [Place] = []
  /// The permits that are held, or that something earlier wants.
  private var used: Int
  private let record: KeyRecord
  private let replacements: Replacements

  /// The places of the chosen Pods. A sidecar renews its own.
  var podPlaces: [Place] {
    chosen.filter { !$0.state.isSidecarRunning }.prefix(Self.maximumPlaces).map {
      (Waiter(id: $0.state.claimID, arrival: Self.podArrival), $0.entry.holder)
    }
  }

  var otherPlaces: [Place] { placeholders.prefix(Self.maximumPlaces) + fronts }

  /// Serves the successors of lost holders, and then those that have their turn: first with what each needs
  /// together, and then with the rest. A Job that lacks quota comes last each time.
  init(_ turns: [AdmittedEntry], _ record: KeyRecord, _ replacements: Replacements) {
    self.record = record
    self.replacements = replacements
    used = record.usedCount + replacements.reservedCount
    let turns = turns.filter { $0.overQuotaCount == 0 } + turns.filter { $0.overQuotaCount > 0 }
    for turn in turns {
      let need = max(turn.size - turn.heldCount, 0)
      let share = take(need, for: turn.entry)
      // Half of its Pods could keep another Job from getting all of its own.
      shares[turn.uid] = share == need || turn.heldCount > 0 ? share : 0
    }
    for turn in turns {
      let rest = max(turn.demand - max(turn.size, turn.heldCount), 0)
      shares[turn.uid, default: 0] += take(rest, for: turn.entry)
      let share = shares[turn.uid] ?? 0
      let ready = turn.waitingPods.filter { $0.entry.obstacle != .earlierQueue }
      if turn.entry.job?.isSuspended != true { chosen += ready.prefix(share) }
      let placed = ready.enumerated().count { index, pod in
        guard pod.state.isSidecarRunning else { return index < share }
        // A kubelet can report the end of a sidecar some time after its release.
        return turn.entry.kind == .pod || record.hasWaiter(pod.state.reference.uid)
      }
      // A Pod on a node may have the quota that a running Job lacks, or the lock of the Pod that has it.
      let wanted = turn.demand - turn.heldCount - (turn.runningCount > 0 ? turn.lentCount : 0)
      hold((replacements.isPending ? min(share, wanted) : wanted) - placed, for: turn.entry)
    }
    admissions = chosen.map(\.entry).filter(\.isWaiting)
  }

  /// Whether the permits that an entry needs together are free.
  func fits(_ entry: QueueEntry) -> Bool { used + entry.size <= entry.length }

  /// Admits an entry on one of the `count` permits that a Job has no Pods for, unless they are lent already.
  mutating func lend(_ count: Int, to entry: QueueEntry) {
    guard used - count < entry.length else { return }
    admissions.append(entry)
    used += 1
  }

  /// Counts a Pod that waits on its node.
  mutating func addWaiter(_ uid: String) {
    used += 1
    if used > record.length ?? .max { unserved.insert(uid) }
  }

  /// Admits an entry if `size` of its permits are free, and otherwise keeps its place.
  ///
  /// - Parameter isNext: Whether it may keep the permits that become free, until it has enough.
  mutating func addFront(_ entry: QueueEntry, size: Int, arrival: UInt64, isNext: Bool) {
    if admissions.contains(entry) { return }
    let isAdmitted = take(size, for: entry) == size
    guard isAdmitted || !replacements.isPending else { return }
    if isAdmitted {
      admissions.append(entry)
      let pods = min(entry.job?.parallelism ?? 1, entry.job?.completions ?? .max, entry.length)
      used += max(pods - size, 0)
    }
    let id = entry.waiterID ?? Self.placeID(0, of: entry)
    let first = entry.kind == .pod ? Self.podArrival : Self.turnArrival
    fronts.append((Waiter(id: id, arrival: isAdmitted ? first : arrival), entry.holder))
    if isAdmitted || isNext { hold(size - 1, for: entry, from: 1) }
  }

  /// Counts an entry that waits, and for which nothing stays free. While all permits are held, its place
  /// tells a holder that cannot run to give way.
  mutating func addRequeued(_ entry: QueueEntry, arrival: UInt64) {
    unserved.insert(entry.reference.uid)
    guard record.usedCount >= entry.length else { return }
    addFront(entry, size: 1, arrival: arrival, isNext: false)
  }

  /// Keeps the permits of running Jobs from the Pods that wait on nodes, for when one of theirs ends. While
  /// a permit is free for those Pods, that would keep it from them too. Call this before adding anything.
  mutating func protect(_ turns: [AdmittedEntry]) {
    let lent = turns.filter { $0.runningCount > 0 }.map(\.lentCount).reduce(0, +)
    // A permit that is kept for a successor is free for it, whatever the turns want.
    let taken = replacements.reservedCount > 0 ? record.usedCount : used - lent
    for turn in turns where turn.entry.kind == .job && taken >= turn.entry.length {
      let count = min(turn.heldCount, turn.demand)
      hold(count, for: turn.entry, from: turn.demand - count)
    }
  }

  /// Returns how many of `count` permits are free.
  private mutating func take(_ count: Int, for entry: QueueEntry) -> Int {
    let free = min(max(entry.length - used, 0), count)
    used += count
    if free < count { unserved.insert(entry.reference.uid) }
    return free
  }

  private mutating func hold(_ count: Int, for entry: QueueEntry, from first: Int = 0) {
    placeholders += (0..<min(max(count, 0), Self.maximumPlaces)).map {
      (Waiter(id: Self.placeID(first + $0, of: entry), arrival: Self.turnArrival), entry.holder)
    }
  }

  /// The IDs are the same for every leader, so that the next one finds the places.
  private static func placeID(_ index: Int, of entry: QueueEntry) -> String {
    Token("\(entry.reference.uid)/\(index)").publicID
  }
}
