import Coordination
import JSON
import ServiceKit

/// Holders in reports. Ages are by the clock of who took the lock or permit, for people.
extension Holder {
  static func name(_ holder: Holder?) -> String {
    holder.map { $0.displayName + ($0.podUID == nil ? " (starting)" : "") } ?? "(no name)"
  }

  /// - Parameter now: seconds since 1970.
  static func age(_ holder: Holder?, now: Int) -> String {
    holder.map { Duration.seconds(now - $0.since).age } ?? "-"
  }

  /// The cells that wide tables have more: whose Pod it is, and which.
  static let wideHeader = ["OWNER", "POD UID"]
  static func wideCells(_ holder: Holder?) -> [String] {
    [holder?.owner ?? "-", holder?.podUID ?? "-"]
  }

  /// Who waits, for people; empty if nobody does.
  static func lineTable(
    _ lines: [(key: NamespacedKey, line: [Holder])], now: Int, _ style: TextTable.Style
  ) -> String {
    let rows = lines.flatMap { key, line in
      line.enumerated().map { place, holder in
        [
          key.description, String(place + 1), name(holder), holder.node ?? "-",
          age(holder, now: now),
        ]
      }
    }
    if rows.isEmpty { return "" }
    return "\n" + TextTable.text([["KEY", "PLACE", "WAITING POD", "NODE", "SINCE"]] + rows, style)
  }

  /// The first first.
  static func writeLine(_ line: [Holder], to object: inout JSONWriter, now: Int) {
    object.array("waiting") { list in
      for holder in line { list.object { holder.write(to: &$0, now: now) } }
    }
  }

  func write(to object: inout JSONWriter, now: Int) {
    object.field(isGeneratedName ? "generateName" : "pod", pod)
    if let podUID { object.field("uid", podUID) }
    if let node { object.field("node", node) }
    if let owner { object.field("owner", owner) }
    object.field("since", LogTimestamp.text(seconds: since, milliseconds: 0))
    object.field("ageSeconds", max(now - since, 0))
  }
}
