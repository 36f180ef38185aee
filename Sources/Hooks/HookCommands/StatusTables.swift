import Coordination
package import Core
package import HookStatus
package import PodContract

/// Formats locks or semaphores as the text tables of `status`.
package struct StatusTables {
  private let resource: ResourceKind
  private let now: Int
  private let style: TextTable.Style

  /// - Parameter now: The time up to which ages count, in Unix seconds.
  package init(of resource: ResourceKind, now: Int, _ style: TextTable.Style = .plain) {
    self.resource = resource
    self.now = now
    self.style = style
  }

  /// Returns the tables of the keys, their holders and their waiters.
  package func text(_ reports: [KeyReport]) -> String {
    let problems = reports.flatMap { report in
      report.problems.map { [report.key.description, $0.object, $0.message] }
    }
    return (resource == .lock ? locks(reports) : semaphores(reports))
      + (problems.isEmpty
        ? "" : "\n" + TextTable.text([["KEY", "OBJECT", "PROBLEM"]] + problems, style))
      + HolderFormat.waitersTable(reports.map { ($0.key, $0.waiters) }, now: now, style)
      + reports.compactMap(\.delayedFailover).map { "\nFailover is delayed: \($0)\n" }.joined()
  }

  private func locks(_ reports: [KeyReport]) -> String {
    let showsWitness = reports.contains(where: \.record.supportsWitness)
    var header = ["KEY", "POD", "NODE", "AGE", "TIME LEFT", "FENCING TOKEN"]
    if showsWitness { header.append("WITNESS") }
    if style.isWide { header += HolderFormat.wideHeader }
    let rows = reports.map { report in
      var row = [report.key.description]
      if let grant = report.record.grants.first {
        row += HolderFormat.cells(grant.holder, now: now)
        row.append(grant.timeLeft == .zero ? "unknown" : grant.timeLeft?.age ?? "no expiry")
      } else {
        row += ["(free)", "-", "-", "-"]
      }
      row.append(report.fencingToken.map { String($0) } ?? "-")
      if showsWitness { row.append(report.witnessState ?? "-") }
      return style.isWide ? row + HolderFormat.wideCells(report.record.holders.first) : row
    }
    return table([header] + rows, of: reports)
  }

  /// Formats a header and one row for each report, with their states if the leader has reported any.
  private func table(_ rows: [[String]], of reports: [KeyReport]) -> String {
    guard reports.contains(where: { $0.summary != nil }) else { return TextTable.text(rows, style) }
    let states = ["STATE"] + reports.map { $0.summary?.rawValue ?? "-" }
    return TextTable.text(zip(rows, states).map { [$0[0], $1] + $0.dropFirst() }, style)
  }

  private func semaphores(_ reports: [KeyReport]) -> String {
    var header = ["KEY", "LENGTH", "FREE", "IN USE", "STALE", "RECLAIMED"]
    var holdersHeader = ["KEY", "POD", "NODE", "AGE", "LAST RENEWAL"]
    if style.isWide {
      header += ["LOST", "OVER LENGTH"]
      holdersHeader += HolderFormat.wideHeader
    }
    var rows = [header]
    var holders: [[String]] = []
    for report in reports {
      guard let counts = report.record.counts else { continue }
      let key = report.key.description
      let numbers = [counts.free, counts.inFlight, counts.stale, counts.reclaimed]
      let row = [key, counts.length.map { String($0) } ?? "-"] + numbers.map { String($0) }
      rows.append(style.isWide ? row + [String(counts.lost), counts.overLength.age] : row)
      for grant in report.record.grants {
        var row = [key] + HolderFormat.cells(grant.holder, now: now)
        row.append((grant.renewalAge ?? .zero).age + " ago")
        holders.append(style.isWide ? row + HolderFormat.wideCells(grant.holder) : row)
      }
    }
    return table(rows, of: reports)
      + (holders.isEmpty ? "" : "\n" + TextTable.text([holdersHeader] + holders, style))
  }
}
