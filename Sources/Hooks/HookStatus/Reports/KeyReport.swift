package import Coordination
import Core
package import PodContract

/// One lock or semaphore, as `status` and the operator's page show it.
package struct KeyReport: Sendable {
  /// The part of a report that `--watch` compares. It excludes ages and remaining times.
  package struct State: Hashable {
    let key: NamespacedKey
    let holders: [Token: Holder?]
    let waiters: [Holder]
    let fencingToken: UInt64?
    let witness: KeyRecord.Witness?
    let counts: [Int?]
    let summary: KeyStatus.State?
    let problems: [KeyStatus.Problem]
  }

  package let key: NamespacedKey
  package let record: KeyRecord
  /// The waiting Pods and Jobs, in queue order. A long queue in the store is truncated.
  package var waiters: [Holder]
  /// The leader's report for each namespace that uses the key.
  package var statuses: [KeyStatus] = []

  package init(key: NamespacedKey, record: KeyRecord) {
    self.key = key
    self.record = record
    waiters = record.waiters
  }

  /// Whether the application runs in any namespace. Nil without a report.
  package var summary: KeyStatus.State? {
    if isOutdated { return .down }
    return [.running, .down, .unguarded, .waiting].first(where: statuses.map(\.state).contains)
  }
  /// Whether the store contradicts the report, which stands still without a leader. Pods that needed the key only to
  /// start run without a holder.
  private var isOutdated: Bool {
    record.grantCount == 0 && statuses.contains { $0.state == .running && $0.held > 0 }
  }
  package var isDown: Bool { summary == .down }
  package var problems: [KeyStatus.Problem] {
    let outdated = KeyStatus.Problem(
      object: "Key", message: "No Pod holds it, although the webhook's last report says Running.")
    return (isOutdated ? [outdated] : []) + statuses.flatMap(\.problems)
  }
  package var waitingCount: Int {
    waiters.count + max(record.waitingCount - record.waiters.count, 0)
  }
  /// A number that increases with each acquisition of a lock; `nil` if none has been issued.
  package var fencingToken: UInt64? { record.fencingToken == 0 ? nil : record.fencingToken }
  /// Whether the key is free of control characters.
  package var hasPlainKey: Bool { TextTable.printable(key.description) == key.description }

  package var state: State {
    let counts = record.counts.map {
      [$0.length, $0.free, $0.inFlight, $0.stale, $0.reclaimed, $0.lost]
    }
    return State(
      key: key, holders: Dictionary(record.grants.map { ($0.token, $0.holder) }) { $1 },
      waiters: waiters, fencingToken: record.fencingToken, witness: record.witness,
      counts: counts ?? [], summary: summary, problems: problems)
  }

  /// Whether a held lock has a witness: `yes`, `no` or `silent`. Nil if it cannot have one.
  package var witnessState: String? {
    switch record.witness {
    case .absent: "no"
    case .replica: "yes"
    case .silent: "silent"
    case nil: nil
    }
  }

  /// Why the lock does not pass on and what frees it, if its holder and its witness are both silent.
  package var delayedFailover: String? {
    guard case .silent(let witness) = record.witness, let holder = record.holders.first else {
      return nil
    }
    return TextTable.printable(
      "\(key): Pod \(holder.pod) and its witness \(witness) are both silent, so the "
        + "lock stays held until its outage tolerance is over. That ends one expiration after the "
        + "holder's machine has rebooted, or after the Nodes of both were deleted or have rebooted. "
        + "If the node \(holder.node ?? "of that Pod") is NotReady and off, give it the taint "
        + "node.kubernetes.io/out-of-service:NoExecute. If a new machine has its name, or only its "
        + "Node is deleted and it is off, run `release --force` for this key.")
  }

  /// The order of the operator's page: keys with waiters first, then by oldest holder, then by name.
  package static func isBefore(_ left: Self, _ right: Self) -> Bool {
    func rank(_ report: Self) -> (Int, Int) {
      (report.waitingCount > 0 ? 0 : 1, report.record.holders.map(\.since).min() ?? .max)
    }
    return rank(left) == rank(right)
      ? left.key.description < right.key.description : rank(left) < rank(right)
  }
}
