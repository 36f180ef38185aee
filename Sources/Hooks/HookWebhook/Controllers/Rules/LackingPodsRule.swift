import Kubernetes
import PodContract
import PodInjection

/// Exports the controllers that lack Pods, with the outcome of their last admission, and stops following
/// the others.
struct LackingPodsRule: KeyRule {
  private struct Progress {
    var dueAt: Duration
    /// The key of its missing Pods, once it is known to lack some.
    var key: NamespacedKey?
  }

  /// How often a controller is read. The first delay lets its status show a Pod that was admitted.
  private static let interval = Duration.seconds(20)
  /// Limits the time for which the key's other rules wait, and with ``backlogDelay`` the requests.
  private static let controllersPerDecision = 8
  private static let backlogDelay = Duration.milliseconds(500)

  private var progress: [WorkloadReference: Progress] = [:]

  mutating func decide(_ view: KeyView) throws(KeyView.Query) -> Decision {
    var decision = Decision()
    progress = progress.filter { view.suspects[$0.key] != nil }
    for controller in view.suspects.keys where progress[controller] == nil {
      progress[controller] = Progress(dueAt: view.now + Self.interval)
    }
    let due = progress.filter { $1.dueAt <= view.now }.sorted { $0.value.dueAt < $1.value.dueAt }
    for controller in due.prefix(Self.controllersPerDecision).map(\.key) {
      progress[controller]?.dueAt = view.now + Self.interval
      // After a failure, or while its status may be outdated, the controller counts as before.
      guard let suspect = view.suspects[controller],
        suspect.wait?.notBefore ?? view.now <= view.now,
        let state = try view.state(of: controller)
      else { continue }
      progress[controller]?.key = nil
      if case .lacksPods(let key, let policy) = state,
        policy == nil ? view.key.key.isEmpty : key == view.key
      {
        // No Pod is missed while another cluster runs the application.
        if policy != nil, try view.isHeldElsewhere() { continue }
        progress[controller]?.key = key
      } else if state != .unknown || view.now - suspect.seenAt >= Suspect.unverifiedLifetime {
        decision.actions.append(.forget(controller, seenAt: suspect.seenAt))
      }
    }
    var counts: [KeyGauges.Series: Int] = [:]
    for (controller, known) in progress {
      decision.decideAgain(at: max(known.dueAt, view.now + Self.backlogDelay))
      guard let key = known.key, let suspect = view.suspects[controller], suspect.isReported else {
        continue
      }
      counts[.init(key, outcome: suspect.outcome?.rawValue ?? "not_called"), default: 0] += 1
    }
    decision.actions.append(.export(.workloadsMissingPods, counts))
    return decision
  }
}
