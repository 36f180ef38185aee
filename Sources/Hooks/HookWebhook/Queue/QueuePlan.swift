import Coordination
import HookStatus
import Kubernetes
import PodContract

/// Divides the permits of a key, in the order of its calls: which entries to admit, and which places to
/// hold in the store's wait queue.
///
/// A place keeps Pods that wait on nodes, and new admissions, from taking a permit. It grants nothing.
struct QueuePlan {
  typealias Place = (waiter: Waiter, holder: Holder)

  /// These places are ahead of all other waiters, except in etcd, which ignores arrivals. A Pod's is also
  /// ahead of those that are kept for Pods that do not exist yet.
  private static let podArrival: UInt64 = 0
  private static let turnArrival: UInt64 = 1
  /// The most places of either kind. A Lease can store twice as many.
  private static let maximumPlaces = 50

  private(set) var admissions: [QueueEntry] = []
  /// The Pods that may take a permit now.
  private(set) var chosen: [Contender.Pod] = []
  /// How many further permits each contender may take now, by UID.
  private(set) var shares: [String: Int] = [:]
  private var placeholders: [Place] = []
  private var fronts: [Place] = []
  /// The permits that are held, or that something earlier wants.
  private var used: Int

  /// The places of the chosen Pods. A sidecar renews its own.
  var podPlaces: [Place] {
    chosen.filter { !$0.state.isSidecarRunning }.prefix(Self.maximumPlaces).map {
      (Waiter(id: $0.state.claimID, arrival: Self.podArrival), $0.entry.holder)
    }
  }

  var otherPlaces: [Place] { placeholders.prefix(Self.maximumPlaces) + fronts }

  /// Serves those that have their turn: first with what each needs together, and then with the rest.
  init(_ turns: [Contender], _ record: KeyRecord) {
    used = record.usedCount
    for turn in turns {
      let need = max(turn.size - turn.heldCount, 0)
      let share = take(need, of: turn.entry.length)
      // Half of its Pods could keep another Job from getting all of its own.
      shares[turn.uid] = share == need || turn.heldCount > 0 ? share : 0
    }
    for turn in turns {
      let rest = max(turn.demand - max(turn.size, turn.heldCount), 0)
      shares[turn.uid, default: 0] += take(rest, of: turn.entry.length)
      let share = turn.entry.job?.isSuspended == true ? 0 : shares[turn.uid] ?? 0
      let ready = turn.waitingPods.filter { $0.entry.obstacle != .earlierQueue }
      chosen += ready.prefix(share)
      let placed =
        min(share, ready.count) + ready.dropFirst(share).count(where: \.state.isSidecarRunning)
      hold(turn.demand - turn.heldCount - placed, for: turn.entry)
    }
    admissions = chosen.map(\.entry).filter(\.isWaiting)
  }

  /// Counts a Pod that waits on its node.
  mutating func addWaiter() { used += 1 }

  /// Admits the first entry of a namespace if its permits are free, and otherwise keeps its place.
  ///
  /// - Parameter isNext: Whether it may keep the permits that become free, until it has enough.
  mutating func addFront(_ entry: QueueEntry, arrival: UInt64, isNext: Bool) {
    let isAdmitted = take(entry.size, of: entry.length) == entry.size
    if isAdmitted { admissions.append(entry) }
    let id = entry.waiterID ?? Self.placeID(0, of: entry)
    let front = entry.kind == .pod ? Self.podArrival : Self.turnArrival
    fronts.append((Waiter(id: id, arrival: isAdmitted ? front : arrival), entry.holder))
    if isAdmitted || isNext { hold(entry.size - 1, for: entry, from: 1) }
  }

  /// Keeps the permits of running Jobs from the Pods that wait on nodes, for when one of theirs ends. While
  /// a permit is free for those Pods, that would keep it from them too. Call this before adding anything.
  mutating func protect(_ turns: [Contender]) {
    for turn in turns where turn.entry.kind == .job && used >= turn.entry.length {
      let count = min(turn.heldCount, turn.demand)
      hold(count, for: turn.entry, from: turn.demand - count)
    }
  }

  /// Returns how many of `count` permits are free.
  private mutating func take(_ count: Int, of length: Int) -> Int {
    defer { used += count }
    return min(max(length - used, 0), count)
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
