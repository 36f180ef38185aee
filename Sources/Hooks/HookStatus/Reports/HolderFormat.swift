package import Coordination
package import Core
package import JSON
package import PodContract
import ServiceKit

/// Formats the Pods that hold or wait for a lock or permit, for `status`. `Holder` describes both.
///
/// `now` is always Unix time in seconds. Ages rely on the clock of the process that acquired the
/// lock or permit, so they are only informational.
package enum HolderFormat {
  /// The additional columns of `--output wide`.
  package static let wideHeader = ["OWNER", "POD UID"]

  package static func wideCells(_ holder: Holder?) -> [String] {
    [holder?.owner ?? "-", holder?.podUID ?? "-"]
  }

  /// The cells for the Pod's name, node and age.
  package static func cells(_ holder: Holder?, now: Int) -> [String] {
    guard let holder else { return ["(no name)", "-", "-"] }
    return [
      holder.displayName + (holder.podUID == nil ? " (reserved)" : ""), holder.node ?? "-",
      Duration.seconds(now - holder.since).age,
    ]
  }

  /// A table of the waiting Pods, or an empty string if there are none.
  package static func waitersTable(
    _ queues: [(key: NamespacedKey, waiters: [Holder])], now: Int, _ style: TextTable.Style
  ) -> String {
    let rows = queues.flatMap { key, waiters in
      waiters.enumerated().map { index, waiter in
        [key.description, String(index + 1)] + cells(waiter, now: now)
      }
    }
    if rows.isEmpty { return "" }
    return "\n" + TextTable.text([["KEY", "PLACE", "WAITING POD", "NODE", "SINCE"]] + rows, style)
  }

  /// Writes the `waiting` array, in queue order.
  package static func writeWaiters(_ waiters: [Holder], to object: inout JSONWriter, now: Int) {
    object.array("waiting") { list in
      for waiter in waiters { list.object { write(waiter, to: &$0, now: now) } }
    }
  }

  package static func write(_ holder: Holder, to object: inout JSONWriter, now: Int) {
    object.field(holder.isGeneratedName ? "generateName" : "pod", holder.pod)
    if let namespace = holder.namespace { object.field("namespace", namespace) }
    if let podUID = holder.podUID { object.field("uid", podUID) }
    if let node = holder.node { object.field("node", node) }
    if let owner = holder.owner { object.field("owner", owner) }
    object.field("since", RFC3339Timestamp.text(seconds: holder.since, milliseconds: 0))
    object.field("ageSeconds", max(now - holder.since, 0))
  }
}
