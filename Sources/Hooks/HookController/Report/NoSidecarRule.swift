import Kubernetes
import PodContract

/// Reports the Pods that ask for the guard and have no sidecar, and the workloads whose Pods would get none. They
/// were created while the hook was not installed, as in a cluster's restore, or by a workload from such a time.
/// It also reports a key whose guard is off.
struct NoSidecarRule: KeyRule {
  /// When each object last had its Event, by UID.
  private var reportedAt: [String: Duration] = [:]

  mutating func decide(_ view: KeyView) -> Decision {
    var decision = Decision()
    let known = exchange(&reportedAt, with: [:])
    let unguarded: [(ObjectReference, PodReport)] =
      view.podsWithoutSidecar.map {
        ($0.reference, $0.isOptedIn ? .noSidecar(isExempt: $0.isExempt) : .notOptedIn(.pod))
      }
      + view.guardRequests.filter { !$0.isOptedIn }.map { ($0.reference, .notOptedIn($0.kind)) }
    for (object, event) in unguarded {
      var last = known[object.uid]
      if last.map({ view.now - $0 >= PodReport.repeatInterval }) ?? true {
        decision.actions.append(.report(object, event))
        last = view.now
      }
      reportedAt[object.uid] = last
      decision.decideAgain(at: last.map { $0 + PodReport.repeatInterval })
    }
    let count = view.podsWithoutSidecar.count { !$0.isExempt }
    decision.actions.append(.export(.unguardedPods, count > 0 ? [.init(view.key): count] : [:]))
    decision.actions.append(.export(.guardOff, view.isGuardOff ? [.init(view.key): 1] : [:]))
    return decision
  }
}
