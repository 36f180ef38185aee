import Coordination

/// Builds the messages that users see when a Pod is refused because no lock or permit is free.
enum RefusalMessage {
  /// - Parameters:
  ///   - podOwner: The owner of the refused Pod, as `Kind/name`.
  ///   - now: Unix time in seconds.
  static func lockTaken(_ owner: LockOwnership, podOwner: String?, now: Int) -> String {
    var text = "lock already taken"
    if owner.isWaiting {
      let name = owner.record.holder.map { "Pod \($0.displayName)" } ?? "an unnamed Pod"
      return text + ": it is free, but \(name) is first in the wait queue"
    }
    if let holder = owner.record.holder {
      text += " by Pod \(holder.displayName)"
      if let node = holder.node { text += " on node \(node)" }
      text += " since \(WallClock.timestamp(seconds: holder.since))"
      text += " (\(max(now - holder.since, 0)) s ago)"
      if holder.podUID == nil { text += ", which is starting" }
    } else {
      text += " by an unnamed holder"
    }
    if let timeLeft = owner.timeLeft {
      let seconds = Int(timeLeft.components.seconds)
      text += "; without renewal it expires in \(seconds) s"
    }
    if let workload = sameWorkload(podOwner, owner.record.holder?.owner) {
      text +=
        "; both Pods belong to \(workload): this one can start once the other has stopped; "
        + "to create it now as a standby, set the annotation policy: wait"
    }
    return text
  }

  static func noPermit(_ counts: SemaphoreCounts, length: Int) -> String {
    var text =
      "no semaphore available: \(counts.inFlight) of \(length) "
      + (length == 1 ? "permit is in flight" : "permits are in flight")
    if counts.waiting > 0 { text += ", and \(counts.waiting) Pods wait for one" }
    guard let oldest = counts.oldest else { return text }
    text += "; the holder with the oldest heartbeat is "
    if let holder = oldest.holder {
      text += "Pod \(holder.displayName)"
      if let node = holder.node { text += " on node \(node)" }
      if holder.podUID == nil { text += ", which is starting" }
    } else {
      text += "unnamed"
    }
    return text + ", \(max(oldest.heartbeatAge.components.seconds, 0)) s ago"
  }

  /// The name of the Deployment, if both owners are ReplicaSets of the same one.
  private static func sameWorkload(_ left: String?, _ right: String?) -> String? {
    guard let left, let right, left.hasPrefix("ReplicaSet/"), right.hasPrefix("ReplicaSet/")
    else { return nil }
    let names = [left, right].map { owner in
      let name = owner.dropFirst("ReplicaSet/".count)
      // A Deployment's ReplicaSet is named <deployment>-<hash>.
      return name.lastIndex(of: "-").map { name[..<$0] } ?? name
    }
    return names[0] == names[1] ? String(names[0]) : nil
  }
}
