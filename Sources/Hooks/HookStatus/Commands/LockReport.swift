package import Coordination
package import Core
package import JSON
package import PodContract

/// The state of one lock, as `status` prints it.
package struct LockReport: StatusReport {
  package struct State: Hashable {
    let key: NamespacedKey
    let owner: LockRecord?
    let fencingToken: UInt64
    let waiters: [Holder]
    let witnessState: WitnessState?
  }

  package static let emptyMessage = "No locks are held."

  package let key: NamespacedKey
  let snapshot: LockSnapshot
  package var waiters: [Holder]

  init(key: NamespacedKey, snapshot: LockSnapshot) {
    self.key = key
    self.snapshot = snapshot
    waiters = snapshot.waiters
  }

  package var holders: [Holder] { snapshot.owner?.record.holder.map { [$0] } ?? [] }

  /// A number that increases with each acquisition; `nil` if none has been issued.
  var fencingToken: UInt64? { snapshot.fencingToken == 0 ? nil : snapshot.fencingToken }

  package var state: State {
    State(
      key: key, owner: snapshot.owner?.record, fencingToken: snapshot.fencingToken,
      waiters: waiters, witnessState: witnessState)
  }

  /// Nil if the lock is free, or its store has no witnesses.
  var witnessState: WitnessState? {
    guard snapshot.supportsWitness, snapshot.owner != nil else { return nil }
    return snapshot.isFailoverDelayed ? .silent : snapshot.witness == nil ? .no : .yes
  }

  /// Why the lock does not pass on and what frees it, if its holder and its witness are both silent.
  var delayedFailover: String? {
    guard snapshot.isFailoverDelayed, let holder = snapshot.owner?.record.holder else { return nil }
    return TextTable.printable(
      "\(key): Pod \(holder.pod) and its witness \(snapshot.witness ?? "") are both silent, so the "
        + "lock stays held until its outage tolerance is over, or one expiration after the Nodes of "
        + "both are deleted. If the node \(holder.node ?? "of that Pod") is NotReady and off, give it "
        + "the taint node.kubernetes.io/out-of-service:NoExecute. If a new machine has its name, or "
        + "only its Node is deleted and it is off, run `release --force` for this key.")
  }

  /// Formats the locks and their waiters. Ages count up to `now`, in Unix seconds.
  package static func table(
    _ reports: [LockReport], now: Int, _ style: TextTable.Style = .plain
  ) -> String {
    let showsWitness = reports.contains { $0.snapshot.supportsWitness }
    var header = ["KEY", "POD", "NODE", "AGE", "TIME LEFT", "FENCING TOKEN"]
    if showsWitness { header.append("WITNESS") }
    if style.isWide { header += HolderFormat.wideHeader }
    let rows = reports.map { $0.row(now: now, showsWitness: showsWitness, isWide: style.isWide) }
    return TextTable.text([header] + rows, style)
      + HolderFormat.waitersTable(reports.map { ($0.key, $0.waiters) }, now: now, style)
      + reports.compactMap(\.delayedFailover).map { "\nFailover is delayed: \($0)\n" }.joined()
  }

  private func row(now: Int, showsWitness: Bool, isWide: Bool) -> [String] {
    var row = [key.description]
    if let owner = snapshot.owner {
      row += HolderFormat.cells(owner.record.holder, now: now)
      row.append(owner.timeLeft == .zero ? "unknown" : owner.timeLeft?.age ?? "no expiry")
    } else {
      row += ["(free)", "-", "-", "-"]
    }
    row.append(fencingToken.map { String($0) } ?? "-")
    if showsWitness { row.append(witnessState?.rawValue ?? "-") }
    return isWide ? row + HolderFormat.wideCells(snapshot.owner?.record.holder) : row
  }

  package func write(to lock: inout JSONWriter, now: Int) {
    lock.field("key", key.description)
    lock.field("held", snapshot.owner != nil)
    lock.field("fencingToken", snapshot.fencingToken)
    HolderFormat.writeWaiters(waiters, to: &lock, now: now)
    guard let owner = snapshot.owner else { return }
    if let timeLeft = owner.timeLeft { lock.field("timeLeftMilliseconds", timeLeft.inMilliseconds) }
    if let witness = snapshot.witness {
      lock.field("witness", witness)
      lock.field("failoverDelayed", snapshot.isFailoverDelayed)
    }
    guard let holder = owner.record.holder else { return }
    lock.object("holder") { HolderFormat.write(holder, to: &$0, now: now) }
  }
}
