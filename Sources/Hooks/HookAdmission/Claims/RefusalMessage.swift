import Coordination

/// Builds the messages that users see when a Pod is refused because no lock or permit is free.
enum RefusalMessage {
  /// - Parameters:
  ///   - podOwner: The owner of the refused Pod, as `Kind/name`.
  ///   - now: Unix time in seconds.
  static func lockTaken(_ record: KeyRecord, podOwner: String?, now: Int) -> String {
    if let reason = record.pauseReason { return "lock not available: \(reason)" }
    var text = "lock already taken"
    guard let grant = record.grants.first else {
      let name = record.waiters.first.map { "Pod \($0.displayName)" } ?? "another Pod"
      return text + ": it is free, but \(name) is first in the wait queue"
    }
    var details: [String] = []
    if let holder = grant.holder {
      text += " by \(describe(holder))"
      details.append("acquired \(brief(seconds: now - holder.since)) ago")
    } else {
      text += " by an unknown holder"
    }
    if let ttl = grant.witnessedTTL {
      let expiration = brief(seconds: Int(ttl.components.seconds))
      details.append("expires \(expiration) after its last renewal, unless its witness fails too")
    } else if let timeLeft = grant.timeLeft {
      details.append(
        "expires in \(brief(seconds: Int(timeLeft.components.seconds))) unless renewed")
    }
    if !details.isEmpty { text += " (\(details.joined(separator: ", ")))" }
    if let holder = grant.holder, holder.podUID == nil, holder.owner != nil {
      text += ". If that Pod does not exist, an earlier FailedCreate event says why"
    }
    if let workload = sameWorkload(podOwner, grant.holder?.owner) {
      text +=
        ". Both Pods belong to \(workload), so this one can start once the other has stopped. "
        + "To queue it in a rollout, set the annotation policy: wait. "
        + "A second replica needs standby: ready, and its Services must select the holder label"
    }
    return text
  }

  /// Names no Pod in another namespace than that of `pod`.
  static func noPermit(_ record: KeyRecord, length: Int, for pod: Holder) -> String {
    var text =
      "no semaphore available: \(record.grantCount) of \(length) "
      + (length == 1 ? "permit is in use" : "permits are in use")
    if record.waitingCount > 0 {
      text +=
        ", and \(record.waitingCount) \(record.waitingCount == 1 ? "Pod is" : "Pods are") waiting"
    }
    guard let oldest = record.grants.first else { return text }
    let holder =
      oldest.holder.map {
        $0.namespace == pod.namespace ? describe($0) : "a Pod in another namespace"
      } ?? "an unknown holder"
    let age = brief(seconds: Int(oldest.renewalAge?.components.seconds ?? 0))
    return text + " (oldest renewal: \(holder), \(age) ago)"
  }

  /// Formats a duration in one unit, rounded down: `90 s`, `5 min`, `2 h` or `3 days`.
  static func brief(seconds: Int) -> String {
    switch seconds {
    case ..<120: "\(max(seconds, 0)) s"
    case ..<(2 * 3600): "\(seconds / 60) min"
    case ..<(2 * 86_400): "\(seconds / 3600) h"
    default: "\(seconds / 86_400) days"
    }
  }

  private static func describe(_ holder: Holder) -> String {
    var text = "Pod \(holder.displayName)"
    if let node = holder.node { text += " on node \(node)" }
    if holder.podUID == nil { text += ", which is starting" }
    return text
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
