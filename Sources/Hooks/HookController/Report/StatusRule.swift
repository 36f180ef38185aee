import Coordination
import HookFacts
import HookStatus
import Kubernetes
import PodContract

/// Publishes the ``KeyDiagnosis`` of each namespace: as `KeyStatus`, and in the gauge of running applications,
/// whose 0 alerts. It repeats the lookups that the diagnosis asks for.
struct StatusRule: KeyRule {
  /// What Kubernetes' Events say about a workload or a Pod that does not run.
  private struct Explanation {
    let since: Duration
    var repeatAt: Duration?
    var answer: Lookup.Answer?
  }

  /// The least time between two reports.
  static let interval = Duration.seconds(2)
  /// How often a store is read that has failed. A Pod that has ended counts for as long in the
  /// gauge, because a short Job can run between two scrapes.
  private static let quietInterval = Duration.seconds(15)
  /// Most Pods start within this time, and so cost no list of Events.
  private static let startTime = Duration.seconds(10)
  private static let lookupIntervals = Duration.seconds(4)...Duration.seconds(120)

  /// The caller sets this before each decision.
  var findings = KeyFindings()
  private var reportAt = Duration.zero
  private var readAt = Duration.zero
  private var explanations: [Lookup: Explanation] = [:]
  /// Sorting a long queue is the only cost that grows with it.
  private var queue: (revision: Int?, stored: [Holder], waiters: [String: [Holder]])?
  private var stoppedUIDs: Set<String> = []
  private var lastStopAt: Duration?

  mutating func decide(_ view: KeyView) throws(KeyView.Query) -> Decision {
    var decision = Decision()
    let hasJustStopped = hasJustStopped(view, &decision)
    for (lookup, answer) in view.answers where answer != .unknown {
      guard explanations[lookup] != nil, explanations[lookup]?.answer != answer else { continue }
      explanations[lookup]?.answer = answer
      reportAt = .zero
    }
    guard decision.hasReached(reportAt, now: view.now) else { return decision }
    reportAt = view.now + Self.interval
    var record: KeyRecord?
    if view.isInUse, decision.hasReached(readAt, now: view.now) {
      record = try view.record(allowsCached: true)
      // One failure should not hide the holders for long.
      let pause = readAt == .zero ? Self.interval : Self.quietInterval
      readAt = record == nil ? view.now + pause : .zero
      if record == nil { decision.decideAgain(at: readAt) }
    }
    let namespaces = NamespaceView.all(in: view, findings, record, waiters: waiters(view, record))
    // No watch reports an expiry, or any change in Redis or etcd.
    if let record, !view.isStoreWatched || view.pods.contains(where: view.isStranded) {
      decision.decideAgain(at: view.now + Self.interval * 2)
      decision.decideAgain(at: record.expiresAt.map { max($0, reportAt) })
    }
    let known = exchange(&explanations, with: [:])
    var reports: [String: KeyStatus] = [:]
    var count = 0
    var isServed = hasJustStopped
    for facts in namespaces {
      let diagnosis = KeyDiagnosis(facts) { explain($0, isUrgent: $1, known[$0], view, &decision) }
      reports[facts.namespace] = diagnosis.status
      count += diagnosis.steadyCount
      if diagnosis.isServedElsewhere { isServed = true }
    }
    if isServed { count = max(count, 1) }
    let hasSeries = count > 0 || namespaces.contains(where: \.isWanted)
    decision.actions.append(.export(.runningPods, hasSeries ? [.init(view.key): count] : [:]))
    if view.isComplete {
      decision.actions.append(.setStatus(reports))
    } else {
      decision.decideAgain(at: reportAt)
    }
    return decision
  }

  private mutating func hasJustStopped(_ view: KeyView, _ decision: inout Decision) -> Bool {
    func stopped(_ pods: [ManagedPod]) -> Set<String> {
      Set(pods.filter { $0.stage == .stopped }.map(\.reference.uid))
    }
    if !stopped(view.pods + view.deletedPods).isSubset(of: stoppedUIDs) { lastStopAt = view.now }
    stoppedUIDs = stopped(view.pods)
    return lastStopAt.map { !decision.hasReached($0 + Self.quietInterval, now: view.now) } ?? false
  }

  /// Returns the waiting Pods and Jobs of each namespace, in their order.
  private mutating func waiters(_ view: KeyView, _ record: KeyRecord?) -> [String: [Holder]] {
    // A failed revision's Pod can join the store's queue for a moment, before its sidecar has seen the label.
    let withdrawn = Set(view.pods.filter { $0.condition == .withdrawn }.map(\.reference.uid))
    let waiting = (record?.waiters ?? []).filter { !withdrawn.contains($0.podUID ?? "") }
    let stored = (record?.holders ?? []) + waiting
    if let queue, queue.revision == view.queue?.revision, queue.stored == stored {
      return queue.waiters
    }
    let all = view.queue?.waiters(for: view.key, after: waiting, holders: record?.holders ?? [])
    let waiters = Dictionary(grouping: all ?? []) { $0.namespace ?? view.key.namespace }
    queue = (view.queue?.revision, stored, waiters)
    return waiters
  }

  /// Returns the last answer to a lookup, and repeats that ever less often.
  private mutating func explain(
    _ lookup: Lookup, isUrgent: Bool, _ known: Explanation?, _ view: KeyView,
    _ decision: inout Decision
  ) -> Lookup.Answer? {
    var explanation = known ?? Explanation(since: view.now)
    let dueAt =
      explanation.repeatAt ?? explanation.since + (isUrgent ? Self.interval : Self.startTime)
    if decision.hasReached(dueAt, now: view.now) {
      let pause = max((view.now - explanation.since) / 2, Self.lookupIntervals.lowerBound)
      explanation.repeatAt = view.now + min(pause, Self.lookupIntervals.upperBound)
      decision.decideAgain(at: explanation.repeatAt)
      decision.actions.append(.lookUp(lookup))
    }
    explanations[lookup] = explanation
    return explanation.answer
  }
}
