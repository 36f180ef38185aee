import Coordination
import Core
import PodContract

/// Remembers which Pods held each lock or semaphore, by comparing consecutive reads of the store.
///
/// Its size is bounded: it keeps the holders of the last read and ``capacity`` previous ones. All
/// times are Unix time in seconds.
struct HolderHistory: Sendable {
  /// One Pod's uninterrupted hold of a lock or permit.
  struct Hold: Sendable {
    var pod: String
    var node: String?
    /// When the Pod acquired it, by the clock of the Pod's node.
    var reportedStart: Int
    /// `reportedStart`, corrected where the reads contradict it. It can predate this replica.
    var start: Int
    /// The last read that found it.
    var lastSeen: Int
    /// When its lock or permit would have expired without another renewal.
    var expiry: Int?
    var ending = Ending.unknown
  }

  /// How a hold ended.
  enum Ending: Sendable {
    case released, expired
    /// The reads were too far apart to tell.
    case unknown
  }

  private struct HoldID: Hashable {
    let key: NamespacedKey
    let podUID: String
  }

  /// The maximum numbers of previous holders, in total and per key.
  static let capacity = (total: 2000, perKey: 20)
  /// The maximum number of observed periods.
  static let periodLimit = 20
  /// The time between two reads that are further apart counts as not observed.
  static let maximumGap = 75
  /// Between reads that are further apart, a Pod can renew its lock or permit and release it unnoticed.
  private static let maximumGapForExpiry = 5
  /// Longer names are truncated, and longer keys have no history.
  private static let textLimit = 400

  /// The previous holders of each key, oldest first.
  private(set) var previous: [NamespacedKey: [Hold]] = [:]
  /// The periods in which the whole store was read regularly, oldest first.
  private(set) var observed: [ClosedRange<Int>] = []
  private var current: [HoldID: Hold] = [:]
  /// The first waiting Pods of each key at the last read.
  private var waiters: Set<HoldID> = []
  private var lastRead: Int?
  private var isInterrupted = true

  /// When a current holder's hold began; `nil` if it is not recorded.
  func start(of holder: Holder, on key: NamespacedKey) -> Int? {
    holder.podUID.flatMap { current[HoldID(key: key, podUID: $0)]?.start }
  }

  /// Records a failed read, which ends the observed period.
  mutating func interrupt() { isInterrupted = true }

  /// Records a read, and returns an event for each holder that came or went since the last one.
  ///
  /// - Parameter isComplete: Whether `reports` has every key, so that a missing key is free.
  mutating func record(
    _ reports: [KeyReport], isComplete: Bool, at now: Int
  ) -> [OperatorPage.Event] {
    var found: [HoldID: Hold] = [:]
    var waiting: Set<HoldID> = []
    var listsAllHolders: [NamespacedKey: Bool] = [:]
    let lastHeld = Dictionary(
      current.map { ($0.key.key, $0.value.lastSeen) }, uniquingKeysWith: max)
    for report in reports where report.key.key.utf8.count <= Self.textLimit {
      listsAllHolders[report.key] = report.record.grants.count >= report.record.grantCount
      for podUID in report.waiters.prefix(Self.capacity.perKey).compactMap(\.podUID) {
        waiting.insert(HoldID(key: report.key, podUID: podUID))
      }
      for grant in report.record.grants {
        // Skip Pods without a UID: their entry also disappears when their sidecar starts.
        guard let holder = grant.holder, let podUID = holder.podUID else { continue }
        let id = HoldID(key: report.key, podUID: podUID)
        var start = min(holder.since, now)
        if let known = current[id], known.reportedStart == holder.since || start <= known.lastSeen {
          start = known.start
        } else if report.record.isLock {
          // A lock has one holder at a time, whatever the nodes' clocks say.
          let previousEnd = lastHeld[report.key] ?? previous[report.key]?.last?.lastSeen
          start = max(start, previousEnd ?? start)
        }
        found[id] = Hold(
          pod: holder.displayName.truncated(toBytes: Self.textLimit),
          node: holder.node?.truncated(toBytes: Self.textLimit), reportedStart: holder.since,
          start: min(start, now), lastSeen: now,
          expiry: grant.timeLeft.map { now + Int($0.components.seconds) })
      }
    }
    var events: [OperatorPage.Event] = []
    for (id, var hold) in current where listsAllHolders[id.key] ?? isComplete {
      // A later start means that the Pod lost it and acquired it again.
      if let next = found[id], next.start <= hold.lastSeen { continue }
      hold.ending = Self.ending(of: hold, noticedAt: now)
      previous[id.key, default: []].append(hold)
      events.append(Self.event(.ended(hold.ending), hold, of: id.key, at: hold.lastSeen))
    }
    if !events.isEmpty { evictOldest() }
    for (id, hold) in found {
      guard let lastRead else { break }
      let isNew = current[id] == nil && (hold.start >= lastRead || waiters.contains(id))
      guard isNew || hold.start > lastRead else { continue }
      events.append(Self.event(.acquired, hold, of: id.key, at: max(hold.start, lastRead)))
    }
    if isComplete { extendObservedPeriod(to: now) } else { interrupt() }
    current = found
    waiters = waiting
    lastRead = now
    return events
  }

  private static func ending(of hold: Hold, noticedAt now: Int) -> Ending {
    // Whole seconds make the expiry up to a second inexact.
    guard let expiry = hold.expiry, expiry <= now + 1 else { return .released }
    return now - hold.lastSeen <= maximumGapForExpiry ? .expired : .unknown
  }

  private static func event(
    _ kind: OperatorPage.Event.Kind, _ hold: Hold, of key: NamespacedKey, at time: Int
  ) -> OperatorPage.Event {
    OperatorPage.Event(kind: kind, time: time, pod: hold.pod, key: key.description)
  }

  private mutating func evictOldest() {
    let kept =
      previous
      .flatMap { key, holds in holds.suffix(Self.capacity.perKey).map { (key: key, hold: $0) } }
      .sorted { $0.hold.lastSeen < $1.hold.lastSeen }.suffix(Self.capacity.total)
    previous = Dictionary(grouping: kept, by: \.key).mapValues { $0.map(\.hold) }
  }

  private mutating func extendObservedPeriod(to now: Int) {
    // The wall clock can also jump backwards.
    if !isInterrupted, let last = observed.last,
      (0...Self.maximumGap).contains(now - last.upperBound)
    {
      observed[observed.count - 1] = last.lowerBound...now
    } else {
      observed = observed.suffix(Self.periodLimit - 1) + [now...now]
    }
    isInterrupted = false
  }
}
