import Coordination
import Kubernetes
package import PodContract

/// All entries of a hook's queue, and the PriorityClasses that order them.
package struct QueueSnapshot: Sendable {
  /// The entries of each key, by UID.
  package private(set) var entries: [NamespacedKey: [String: QueueEntry]] = [:]
  /// The highest arrival of each kind. It does not change while that kind is listed.
  private var lastArrivals: [BuiltInKind: Int] = [:]
  private var keysByUID: [String: NamespacedKey] = [:]
  private var waitingCounts: [String: Int] = [:]
  private var priorities: [String: Int] = [:]
  private var defaultClass: String?
  private var limits = KeyLimits()

  package init() {}

  /// The entries of one key. The result shares no storage with those of other keys.
  package subscript(key: NamespacedKey) -> KeyQueue {
    KeyQueue(entries: entries[key] ?? [:], priorities: priorities, defaultClass: defaultClass)
  }

  /// Returns the key of the entry with this UID, if there is one.
  package func key(of uid: String) -> NamespacedKey? { keysByUID[uid] }

  /// How many entries of a namespace are waiting, apart from the Pods of Jobs.
  package func waitingCount(in namespace: String) -> Int { waitingCounts[namespace] ?? 0 }

  /// Adds or replaces an entry, or removes it if `entry` is nil.
  ///
  /// - Parameter isWatched: Whether a watch reported it. The version of a new entry then shows its
  ///   order among those of the same second. Otherwise the clocks of the webhook's replicas decide that.
  package mutating func setEntry(_ uid: String, to entry: QueueEntry?, isWatched: Bool = false) {
    var arrival = isWatched ? entry.flatMap { Int($0.version) } : nil
    if let key = keysByUID.removeValue(forKey: uid) {
      let old = entries[key]?.removeValue(forKey: uid)
      arrival = old?.arrival ?? arrival
      if let old, old.isCounted { count(-1, in: old.reference.namespace) }
      if entries[key]?.isEmpty == true { entries[key] = nil }
    }
    guard var entry else { return }
    let lastArrival = lastArrivals[entry.kind] ?? 0
    entry.arrival = arrival ?? lastArrival
    lastArrivals[entry.kind] = max(lastArrival, entry.arrival)
    entry.apply(limits)
    keysByUID[uid] = entry.key
    entries[entry.key, default: [:]][uid] = entry
    if entry.isCounted { count(1, in: entry.reference.namespace) }
  }

  /// Replaces the limits that an administrator has set.
  package mutating func setLimits(_ new: KeyLimits) {
    guard new != limits else { return }
    limits = new
    for (uid, entry) in entries.values.joined() { setEntry(uid, to: entry) }
  }

  /// Adds or replaces a PriorityClass, or removes it if `priorityClass` is nil.
  package mutating func setPriorityClass(_ name: String, to priorityClass: PriorityClass?) {
    priorities[name] = priorityClass?.value
    if defaultClass == name { defaultClass = nil }
    if priorityClass?.isDefault == true { defaultClass = name }
  }

  /// Those who wait in the store for a key, followed by the other entries that wait for it. Namespaces
  /// take turns.
  func waiters(for key: NamespacedKey, after stored: [Holder]) -> [Holder] {
    // A Job's places in the store stand for its gated Pods.
    let placed = Set(stored.compactMap(\.podUID))
    let waiting = (entries[key] ?? [:]).values.filter {
      $0.isWaiting && !placed.contains($0.ownerUID ?? "")
    }
    guard !waiting.isEmpty else { return stored }
    let queued = Dictionary(grouping: waiting, by: \.reference.namespace).flatMap {
      namespace, own in
      let turn = stored.firstIndex { $0.namespace ?? key.namespace == namespace } ?? stored.count
      return own.sorted(by: self[key].isAhead).enumerated().map {
        (rank: ($0, turn, namespace), entry: $1)
      }
    }.sorted { $0.rank < $1.rank }.map(\.entry.holder)
    // The first entry has places in the store too, one for each of its permits.
    var seen: Set<String> = []
    return (stored + queued).filter { $0.podUID.map { seen.insert($0).inserted } ?? true }
  }

  private mutating func count(_ change: Int, in namespace: String) {
    let count = waitingCount(in: namespace) + change
    waitingCounts[namespace] = count > 0 ? count : nil
  }
}
