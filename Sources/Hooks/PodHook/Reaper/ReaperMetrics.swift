import Metrics

/// What the reaper counts.
struct ReaperMetrics: Sendable {
  /// Why something was free before its lease ended.
  enum Cause: String, CaseIterable, Sendable {
    /// The kubelet has ended the Pod.
    case stopped
    /// The Pod was bound to no node.
    case unbound
    /// Its kubelet did not take the Pod.
    case refused
    /// There never was a Pod.
    case unclaimed

    init(_ stage: ManagedPod.Stage) {
      switch stage {
      case .stopped: self = .stopped
      case .turnedAway: self = .refused
      case .unbound, .closed, .open: self = .unbound
      }
    }
  }

  let leading = Gauge(label: "reaper_leading")
  let pods = Gauge(label: "reaper_pods")
  let watchFailures = Counter(label: "reaper_watch_failures_total")
  let usurped = Counter(label: "reaper_usurped_pods_total")
  private let released = Dictionary(
    uniqueKeysWithValues: Cause.allCases.map {
      ($0, Counter(label: "reaper_released_total", dimensions: [("cause", $0.rawValue)]))
    })

  func released(_ cause: Cause) { released[cause]?.increment() }

  static let helps = [
    "reaper_leading": "1 while this replica looks after the Pods of the cluster.",
    "reaper_pods": "Pods with the sidecar that this replica looks after.",
    "reaper_watch_failures_total": "Lists and watches of Pods that the API server did not answer.",
    "reaper_usurped_pods_total":
      "Pods that were deleted because they ran while another held their lock.",
    "reaper_released_total": "Locks and permits that were free before their lease ended, by cause.",
  ]
}
