import HookFacts
package import Metrics

/// The metrics of ``KeyController``.
package struct ControllerMetrics: Sendable {
  /// Why a lock or permit was released before it expired. The raw value is the `cause` label.
  package enum Cause: String, CaseIterable, Sendable {
    /// The kubelet terminated the Pod.
    case stopped
    /// The Pod was deleted before it was scheduled, or cannot be scheduled.
    case unbound
    /// The kubelet rejected the Pod.
    case refused
    /// The Pod was never created.
    case unclaimed

    init(_ stage: ManagedPod.Stage) {
      switch stage {
      case .stopped: self = .stopped
      case .rejected: self = .refused
      case .unscheduled, .starting, .started: self = .unbound
      }
    }
  }

  let leader = Gauge(label: "controller_leader")
  let pods = Gauge(label: "controller_pods")
  package let watchFailures = Counter(label: "controller_watch_failures_total")
  let labelFailures = Counter(label: "controller_label_failures_total")
  let evicted = Counter(label: "controller_evicted_total")
  let wakes = Counter(label: "controller_wakes_total")
  let keys = KeyGauges()
  private let released = Dictionary(
    uniqueKeysWithValues: Cause.allCases.map {
      ($0, Counter(label: "controller_released_total", dimensions: [("cause", $0.rawValue)]))
    })

  package init() {}

  package func released(_ cause: Cause) { released[cause]?.increment() }

  package static let helpTexts = [
    "controller_leader": "1 while this replica is the controller's leader.",
    "controller_pods": "Pods with the sidecar that this replica tracks.",
    "controller_watch_failures_total":
      "Failed requests to list or watch Pods, workloads and Nodes.",
    "controller_label_failures_total":
      "Failed requests to change a Pod's holder or condition label.",
    "controller_evicted_total":
      "Pods deleted from unreachable nodes after their locks had expired.",
    "controller_released_total":
      "Locks and permits that the controller released before expiry, by cause.",
  ]
}
