import Kubernetes
package import PodContract

/// All entries of a hook's queue, and the PriorityClasses that order them.
package struct QueueSnapshot: Sendable {
  package private(set) var queues: [NamespacedKey: KeyQueue] = [:]
  /// The highest arrival of each kind. It does not change while that kind is listed.
  private var lastArrivals: [BuiltInKind: Int] = [:]
  private var keysByUID: [String: NamespacedKey] = [:]
  private var waitingCounts: [String: Int] = [:]
  private var priorities: [String: Int] = [:]
  private var defaultClass: String?
  private(set) var limits = KeyLimits()

  package init() {}

  /// The entries of one key. The result shares no storage with those of other keys.
  package subscript(key: NamespacedKey) -> KeyQueue { queues[key] ?? KeyQueue() }

  /// Returns the key of the entry with this UID, if there is one.
  package func key(of uid: String) -> NamespacedKey? { keysByUID[uid] }

  /// Whether the entry with this UID has given way, and waits for its next turn.
  package func isRequeued(_ uid: String) -> Bool {
    let entry = keysByUID[uid].flatMap { queues[$0]?.entries[uid] }
    return entry?.times.isRequeued == true && entry?.job?.isManagedByKueue != true
  }

  /// How many entries of a namespace are waiting, apart from the Pods of Jobs.
  package func waitingCount(in namespace: String) -> Int { waitingCounts[namespace] ?? 0 }

  /// Adds or replaces an entry, or removes it if `entry` is nil.
  ///
  /// - Parameter isWatched: Whether a watch reported it. The version of a new entry then shows its
  ///   order among those of the same second. Otherwise the clocks of the webhook's replicas decide that.
  package mutating func setEntry(_ uid: String, to entry: QueueEntry?, isWatched: Bool = false) {
    var arrival = isWatched ? entry.flatMap { Int($0.version) } : nil
    if let key = keysByUID.removeValue(forKey: uid) {
      let old = queues[key]?.remove(uid)
      arrival = old?.arrival ?? arrival
      if let old, old.isCounted { count(-1, in: old.reference.namespace) }
      if queues[key]?.entries.isEmpty == true { queues[key] = nil }
    }
    guard var entry else { return }
    let lastArrival = lastArrivals[entry.kind] ?? 0
    entry.arrival = arrival ?? lastArrival
    lastArrivals[entry.kind] = max(lastArrival, entry.arrival)
    insert(entry)
  }

  private mutating func insert(_ entry: consuming QueueEntry) {
    entry.apply(limits)
    keysByUID[entry.reference.uid] = entry.key
    if entry.kind == .job {
      entry.priority = (entry.priorityClass ?? defaultClass).flatMap { priorities[$0] } ?? 0
    }
    queues[entry.key, default: KeyQueue()].insert(entry)
    if entry.isCounted { count(1, in: entry.reference.namespace) }
  }

  /// Replaces the limits that an administrator has set.
  package mutating func setLimits(_ new: KeyLimits) {
    guard new != limits else { return }
    limits = new
    reinsertAll()
  }

  /// Adds or replaces a PriorityClass, or removes it if `priorityClass` is nil.
  package mutating func setPriorityClass(_ name: String, to priorityClass: PriorityClass?) {
    let old = (priorities[name], defaultClass)
    priorities[name] = priorityClass?.value
    if defaultClass == name { defaultClass = nil }
    if priorityClass?.isDefault == true { defaultClass = name }
    if old != (priorities[name], defaultClass) { reinsertAll() }
  }

  private mutating func reinsertAll() {
    let entries = queues.values.flatMap(\.entries.values).sorted { $0.isAhead(of: $1) }
    for entry in entries { setEntry(entry.reference.uid, to: nil) }
    for entry in entries { insert(entry) }
  }

  private mutating func count(_ change: Int, in namespace: String) {
    let count = waitingCount(in: namespace) + change
    waitingCounts[namespace] = count > 0 ? count : nil
  }
}
