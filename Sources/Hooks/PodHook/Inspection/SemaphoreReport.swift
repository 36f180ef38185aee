package import Coordination
import JSON
import ServiceKit

/// What `status` shows of one semaphore.
package struct SemaphoreReport: StatusReport {
  package let key: NamespacedKey
  package let counts: SemaphoreCounts
  /// Those in flight, longest without a heartbeat first.
  package let permits: [Permit]
  /// Who waits for one, the first first.
  package let line: [Holder]

  package init(
    key: NamespacedKey, counts: SemaphoreCounts, permits: [Permit], line: [Holder] = []
  ) {
    self.key = key
    self.counts = counts
    self.permits = permits
    self.line = line
  }

  /// Two tables for people: the semaphores, and who has their permits.
  ///
  /// - Parameter now: seconds since 1970.
  package static func table(
    _ reports: [SemaphoreReport], now: Int, _ style: TextTable.Style = .init()
  ) -> String {
    let semaphores = reports.map { report in
      let counts = report.counts
      return [
        report.key.description, counts.length.map { String($0) } ?? "-", String(counts.queue),
        String(counts.inFlight), String(counts.stale), String(counts.reclaimed),
      ] + (style.isWide ? [String(counts.lost), counts.overLength.age] : [])
    }
    let holders = reports.flatMap { report in
      report.permits.map { permit in
        [
          report.key.description, Holder.name(permit.holder), permit.holder?.node ?? "-",
          Holder.age(permit.holder, now: now),
          permit.silence.age + " ago",
        ] + (style.isWide ? Holder.wideCells(permit.holder) : [])
      }
    }
    var header = ["KEY", "LENGTH", "QUEUE", "IN FLIGHT", "STALE", "RECLAIMED"]
    var holdersHeader = ["KEY", "POD", "NODE", "AGE", "LAST HEARTBEAT"]
    if style.isWide {
      header += ["LOST", "OVER LENGTH"]
      holdersHeader += Holder.wideHeader
    }
    var text = TextTable.text([header] + semaphores, style)
    if !holders.isEmpty { text += "\n" + TextTable.text([holdersHeader] + holders, style) }
    return text + Holder.lineTable(reports.map { ($0.key, $0.line) }, now: now, style)
  }

  package static let nothing = "There are no semaphores."

  package struct State: Hashable {
    let key: NamespacedKey
    let numbers: [Int?]
    let holders: [Token: Holder?]
    let line: [Holder]
  }

  package var state: State {
    State(
      key: key,
      numbers: [
        counts.length, counts.queue, counts.inFlight, counts.stale, counts.reclaimed, counts.lost,
      ],
      holders: Dictionary(permits.map { ($0.token, $0.holder) }, uniquingKeysWith: { $1 }),
      line: line)
  }

  /// A JSON array with one object for each semaphore.
  package static func json(_ reports: [SemaphoreReport], now: Int) -> String {
    var writer = JSONWriter()
    writer.beginArray()
    for report in reports { writer.object { report.write(to: &$0, now: now) } }
    writer.endArray()
    return writer.string + "\n"
  }

  private func write(to object: inout JSONWriter, now: Int) {
    object.field("key", key.description)
    if let length = counts.length { object.field("length", length) }
    object.field("queue", counts.queue)
    object.field("inFlight", counts.inFlight)
    object.field("stale", counts.stale)
    object.field("reclaimed", counts.reclaimed)
    object.field("lost", counts.lost)
    object.field("overLengthMilliseconds", counts.overLength.milliseconds)
    // Of very many Pods not all are named.
    object.field("waitingCount", max(counts.waiting, line.count))
    Holder.writeLine(line, to: &object, now: now)
    object.array("holders") { list in
      for permit in permits {
        list.object { entry in
          entry.field("silenceMilliseconds", permit.silence.milliseconds)
          if let holder = permit.holder { holder.write(to: &entry, now: now) }
        }
      }
    }
  }
}

extension Duration {
  fileprivate var milliseconds: Int64 {
    components.seconds * 1000 + components.attoseconds / 1_000_000_000_000_000
  }
}
