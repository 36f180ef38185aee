import Coordination
import HookStatus
import Kubernetes
import PodContract

/// Words the reaper's Kubernetes Events about Pods.
struct PodEventReporter: Sendable {
  /// How often the reason for a wait is repeated. The API server keeps an Event for an hour.
  static let repeatInterval = Duration.seconds(1800)

  let recorder: PodEventRecorder
  let resource: ResourceKind
  /// The TCP ports at which sidecars reach the store.
  let storePorts: [Int]

  /// The Event for a suspended Job or a gated Pod.
  static func queued(
    _ entry: QueueEntry, for resource: ResourceKind, behind holders: [Holder]
  ) -> PodEvent {
    PodEvent(
      entry.reference, kind: entry.kind, reason: "WaitingFor\(name(of: resource))", action: "Wait",
      note: "Queued for a \(resource.rawValue) for \(entry.key)."
        + describe(holders, of: entry.key, to: entry.reference))
  }

  private static func name(of resource: ResourceKind) -> String {
    resource == .lock ? "Lock" : "Permit"
  }

  /// A sentence that names a few holders in the reader's namespace, with a space before it. Empty if
  /// there are no holders.
  private static func describe(
    _ holders: [Holder], of key: NamespacedKey, to reader: PodReference
  ) -> String {
    if holders.isEmpty { return "" }
    let own = holders.filter { $0.namespace ?? key.namespace == reader.namespace }
    if own.isEmpty { return " The key is held in other namespaces." }
    return " The key is held by \(list(own.map(\.displayName), of: holders.count))."
  }

  private static func list(_ pods: [String], of total: Int) -> String {
    let shown = pods.prefix(3).map { "Pod \($0)" }
    let more = total > shown.count ? " and \(total - shown.count) more" : ""
    return shown.joined(separator: ", ") + more
  }

  /// - Parameter unguarded: The names of the Pods that it waits for.
  func reportDeferred(_ pod: ManagedPod, behind unguarded: [String]) {
    recorder.report(
      PodEvent(
        pod.reference, reason: "WaitingForUnguardedPods", action: "Wait",
        note:
          "Requesting a \(resource.rawValue) for \(pod.key) once the workload's Pods without the "
          + "sidecar leave room: \(Self.list(unguarded, of: unguarded.count))."))
  }

  /// - Parameter holders: Those whom a waiting Pod waits for.
  func report(_ kind: PodTracker.EventKind, _ pod: ManagedPod, holders: [Holder] = []) {
    let noun = resource.rawValue
    let name = Self.name(of: resource)
    let subject = "\(noun) for \(pod.key)"
    let ports = storePorts.map(String.init).joined(separator: " and ")
    let (reason, action, note) =
      switch kind {
      case .acquired:
        ("\(name)Acquired", "Start", "Acquired the \(subject); starting the application.")
      case .released: ("\(name)Released", "Release", "Released the \(subject).")
      case .lost: ("\(name)Lost", "Restart", "Lost the \(subject); stopping containers.")
      case .waiting:
        ("WaitingFor\(name)", "Wait", "Waiting for a \(subject) before starting the application.")
      case .cutOff:
        (
          "StoreUnreachable", "Wait",
          "The sidecar cannot reach the store to request a \(subject). Allow egress from this Pod "
            + "to TCP port \(ports), or see the sidecar's log for another cause."
        )
      case .obsoleteCA:
        (
          "SidecarCAObsolete", "Wait",
          "The sidecar trusts only a CA that the webhook no longer uses, so it can never request a "
            + "\(subject). Delete this Pod; its replacement gets the present CA."
        )
      case .gaveWay:
        (
          "\(name)GivenUp", "Release",
          "Passed the \(subject) to a waiting Pod, because the application could not run."
        )
      case .evicted:
        (
          "NodeUnreachable", "Delete",
          "Deleted the Pod, because its node is unreachable and the \(subject) has expired."
        )
      }
    let isNormal = [.acquired, .released, .waiting].contains(kind)
    recorder.report(
      PodEvent(
        pod.reference, reason: reason, action: action, severity: isNormal ? .normal : .warning,
        note: note + Self.describe(holders, of: pod.key, to: pod.reference)))
  }
}
