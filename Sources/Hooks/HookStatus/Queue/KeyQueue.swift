package import Coordination
import Kubernetes
package import PodContract

/// The entries of one key. They are kept in order, so that finding the next does not depend on their number.
package struct KeyQueue: Sendable {
  /// By UID.
  package private(set) var entries: [String: QueueEntry] = [:]
  /// Counts the changes.
  package private(set) var revision = 0
  /// The UIDs of the entries that are not merely waiting.
  private var activeUIDs: Set<String> = []
  /// The UIDs of each namespace's waiting entries, in order. Those that have given way share the key nil.
  private var lines: [String?: [String]] = [:]

  /// The entries that have been admitted, and the Jobs that have not settled after a suspension.
  package var active: [QueueEntry] { activeUIDs.compactMap { entries[$0] } }

  /// Whether any entry waits for a turn.
  package var hasWaiters: Bool { !lines.isEmpty }

  /// When an entry last gave way, of those that wait for another try, in Unix milliseconds.
  package var lastRequeuedAt: Int? { lines[nil]?.last.flatMap { entries[$0]?.times.requeuedAt } }

  /// Returns the Job of a Pod, if that is in the queue too.
  package func job(of pod: QueueEntry) -> QueueEntry? {
    pod.ownerUID.flatMap { entries[$0] }.flatMap { $0.job?.isManagedByKueue == true ? nil : $0 }
  }

  /// Returns the first entry of each namespace that waits, has not given way, and meets a condition.
  package func fronts(where isIncluded: (QueueEntry) -> Bool) -> [QueueEntry] {
    lines.compactMap { $0 == nil ? nil : first(in: $1, where: isIncluded) }
  }

  /// Returns the entry that gave way longest ago, among those that meet a condition.
  package func firstRequeued(where isIncluded: (QueueEntry) -> Bool) -> QueueEntry? {
    first(in: lines[nil] ?? [], where: isIncluded)
  }

  /// Those who wait in the store, followed by the other entries that wait. Namespaces take turns.
  ///
  /// A Job whose Pod is among the `holders` does not wait, although it keeps places for its next Pods.
  package func waiters(for key: NamespacedKey, after stored: [Holder], holders: [Holder])
    -> [Holder]
  {
    // The first entry has places in the store too, and a Job's places stand for its gated Pods.
    let placed = Set(stored.compactMap(\.podUID))
    // An entry is large, so this sorts their places in the dictionary.
    var queued: [(rank: (Int, Int, Int, String), place: [String: QueueEntry].Index)] = []
    queued.reserveCapacity(entries.count)
    for (namespace, line) in lines {
      let turn = stored.firstIndex { $0.namespace ?? key.namespace == namespace } ?? stored.count
      for (index, uid) in line.enumerated() where !placed.contains(uid) {
        guard let place = entries.index(forKey: uid) else { continue }
        // The Pods of a Job that has its turn come first, and the entries that have given way last.
        var group = namespace == nil ? 2 : 1
        if let owner = entries.values[place].ownerUID {
          if placed.contains(owner) { continue }
          if job(of: entries.values[place]) != nil { group = 0 }
        }
        queued.append(((group, index, turn, namespace ?? ""), place))
      }
    }
    queued.sort { $0.rank < $1.rank }
    var seen = Set(holders.compactMap { entries[$0.podUID ?? ""]?.ownerUID })
    var waiters = stored.filter { $0.podUID.map { seen.insert($0).inserted } ?? true }
    waiters.append(contentsOf: queued.lazy.map { entries.values[$0.place].holder })
    return waiters
  }

  mutating func insert(_ entry: QueueEntry) {
    let uid = entry.reference.uid
    if !entry.isWaiting || entry.job?.hasStartTime == true { activeUIDs.insert(uid) }
    if entry.needsTurn {
      var line = lines.removeValue(forKey: Self.line(of: entry)) ?? []
      line.insert(uid, at: position(of: entry, in: line))
      lines[Self.line(of: entry)] = line
    }
    entries[uid] = entry
    revision += 1
  }

  mutating func remove(_ uid: String) -> QueueEntry? {
    guard let entry = entries[uid] else { return nil }
    activeUIDs.remove(uid)
    revision += 1
    let name = Self.line(of: entry)
    let index =
      entry.needsTurn
      ? lines[name].flatMap { $0[position(of: entry, in: $0)...].firstIndex(of: uid) } : nil
    if let index {
      lines[name]?.remove(at: index)
      if lines[name]?.isEmpty == true { lines[name] = nil }
    }
    return entries.removeValue(forKey: uid)
  }

  /// Returns the index of the first entry of a line that is not ahead of `entry`.
  private func position(of entry: QueueEntry, in line: [String]) -> Int {
    var range = line.indices
    while !range.isEmpty {
      let middle = (range.lowerBound + range.upperBound) / 2
      let isBehind = entries[line[middle]]?.isAhead(of: entry) == true
      range = isBehind ? middle + 1..<range.upperBound : range.lowerBound..<middle
    }
    return range.lowerBound
  }

  private func first(in line: [String], where isIncluded: (QueueEntry) -> Bool) -> QueueEntry? {
    for uid in line {
      if let entry = entries[uid], job(of: entry) == nil, isIncluded(entry) { return entry }
    }
    return nil
  }

  private static func line(of entry: QueueEntry) -> String? {
    entry.times.isRequeued ? nil : entry.reference.namespace
  }
}
