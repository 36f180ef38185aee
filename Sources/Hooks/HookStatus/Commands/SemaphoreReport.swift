package import Coordination
package import Core
package import JSON
package import PodContract

/// The state of one semaphore, as `status` prints it. Its *length* is the number of permits, which
/// are free (in the *queue*) or held (*in flight*). *Stale* permits have missed their heartbeats
/// and get *reclaimed*; they count as *lost* if the holder was still alive. *Over length* is the
/// time during which too many Pods ran.
package struct SemaphoreReport: StatusReport {
  package struct State: Hashable {
    let key: NamespacedKey
    let permitCounts: [Int?]
    let holders: [Token: Holder?]
    let waiters: [Holder]
  }

  package static let emptyMessage = "There are no semaphores."

  package let key: NamespacedKey
  let counts: SemaphoreCounts
  /// The permits in flight, oldest heartbeat first.
  let permits: [Permit]
  package var waiters: [Holder]
  /// How many waiters in the store have not been read.
  private let unlistedCount: Int

  init(key: NamespacedKey, counts: SemaphoreCounts, permits: [Permit], waiters: [Holder] = []) {
    self.key = key
    self.counts = counts
    self.permits = permits
    self.waiters = waiters
    unlistedCount = max(counts.waiting - waiters.count, 0)
  }

  package var holders: [Holder] { permits.compactMap(\.holder) }
  var waitingCount: Int { waiters.count + unlistedCount }

  package var state: State {
    State(
      key: key,
      permitCounts: [
        counts.length, counts.free, counts.inFlight, counts.stale, counts.reclaimed, counts.lost,
      ],
      holders: Dictionary(permits.map { ($0.token, $0.holder) }, uniquingKeysWith: { $1 }),
      waiters: waiters)
  }

  /// Tables of the semaphores, their holders and their waiters.
  package static func table(
    _ reports: [SemaphoreReport], now: Int, _ style: TextTable.Style = .plain
  ) -> String {
    let semaphores = reports.map { report in
      let counts = report.counts
      return [
        report.key.description, counts.length.map { String($0) } ?? "-", String(counts.free),
        String(counts.inFlight), String(counts.stale), String(counts.reclaimed),
      ] + (style.isWide ? [String(counts.lost), counts.overLength.age] : [])
    }
    let holders = reports.flatMap { report in
      report.permits.map { permit -> [String] in
        var row = [report.key.description] + HolderFormat.cells(permit.holder, now: now)
        row.append(permit.heartbeatAge.age + " ago")
        return style.isWide ? row + HolderFormat.wideCells(permit.holder) : row
      }
    }
    var header = ["KEY", "LENGTH", "FREE", "IN USE", "STALE", "RECLAIMED"]
    var holdersHeader = ["KEY", "POD", "NODE", "AGE", "LAST HEARTBEAT"]
    if style.isWide {
      header += ["LOST", "OVER LENGTH"]
      holdersHeader += HolderFormat.wideHeader
    }
    var text = TextTable.text([header] + semaphores, style)
    if !holders.isEmpty { text += "\n" + TextTable.text([holdersHeader] + holders, style) }
    return text + HolderFormat.waitersTable(reports.map { ($0.key, $0.waiters) }, now: now, style)
  }

  package func write(to object: inout JSONWriter, now: Int) {
    object.field("key", key.description)
    if let length = counts.length { object.field("length", length) }
    object.field("queue", counts.free)
    object.field("inFlight", counts.inFlight)
    object.field("stale", counts.stale)
    object.field("reclaimed", counts.reclaimed)
    object.field("lost", counts.lost)
    object.field("overLengthMilliseconds", counts.overLength.inMilliseconds)
    object.field("waitingCount", waitingCount)
    HolderFormat.writeWaiters(waiters, to: &object, now: now)
    object.array("holders") { list in
      for permit in permits {
        list.object { entry in
          entry.field("silenceMilliseconds", permit.heartbeatAge.inMilliseconds)
          if let holder = permit.holder { HolderFormat.write(holder, to: &entry, now: now) }
        }
      }
    }
  }
}
