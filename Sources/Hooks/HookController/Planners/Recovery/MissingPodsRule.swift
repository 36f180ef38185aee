import Coordination
import Core
import HookFacts
import HookStatus
import Kubernetes
import PodContract
import PodInjection

/// Looks after the Pods that are wanted and do not exist. It wakes their workloads when they can be
/// admitted, tells the holders that the key is wanted, and exports their number.
///
/// A workload's controller doubles its delay after each refusal, up to 16 minutes. Only the leader knows the
/// workloads, and any replica can refuse a Pod. So that replica posts the notice `refused`, and the leader
/// renews it while a workload is missing Pods.
struct MissingPodsRule: KeyRule {
  private struct WorkloadMissingPods {
    /// Nil if admission refuses the annotations of its Pods.
    var policy: PodAnnotations.Policy?
    /// False for a Job that pauses by itself after a failure.
    var isReported = true
    /// When the workload had had its time to create the Pods by itself.
    var since = Duration.zero
    /// When the workload last got a vacancy. It then goes behind the others, in case a later admission step
    /// refuses its Pods again and again.
    var turnAt: Duration?
    /// When the workload is next woken if its Pods can be admitted, and when otherwise.
    var wakeAt = Duration.zero
    var probeAt = Duration.zero
    var probeCount = 0
  }

  /// How often the store is read while a workload may be woken, and otherwise.
  private static let interval = Duration.seconds(1)
  private static let quietInterval = Duration.seconds(20)
  /// How long a Pod must be missing. One that may wait is refused only in an outage, and the Job controller
  /// needs two seconds to create and count a Pod.
  private static let delay = (deny: Duration.seconds(1), wait: Duration.seconds(4))
  private static let reportDelay = Duration.seconds(20)
  /// For how long wakes are repeated in vain, and one refusal is believed. The longest backoff of a
  /// controller is 1,000 seconds.
  private static let lifetime = Duration.seconds(1200)
  private static let probeBackoff = Backoff(.seconds(10) ... .seconds(60))

  /// The entries that have their turn. The caller sets this before each decision.
  var turns: [AdmittedEntry] = []
  private var workloads: [WorkloadReference: WorkloadMissingPods] = [:]
  private var dueAt = Duration.zero
  private var noticeAt = Duration.zero
  /// Since when the store has had the notice.
  private var refusedSince: Duration?
  /// When Pods were last refused, or the store was unavailable.
  private var blockedAt = Duration.zero

  mutating func decide(_ view: KeyView) throws(KeyView.Query) -> Decision {
    var decision = Decision()
    if view.now < view.refusedUntil ?? .zero {
      postNotice(view, &decision)
      decision.decideAgain(at: noticeAt)
    }
    findWorkloads(in: view)
    guard let since = workloads.values.map(\.since).min() else {
      refusedSince = nil
      decision.actions.append(.export(.workloadsMissingPods, [:]))
      return decision
    }
    guard decision.hasReached(max(dueAt, since), now: view.now) else { return decision }
    var isServedElsewhere = false
    if workloads.values.contains(where: { $0.policy != nil }) {
      if let record = try view.record(allowsCached: true) {
        let vacancies = record.vacancies(beside: view.pods, now: view.unixMilliseconds / 1000)
        try followRefusals(view)
        let isBelieved = refusedSince.map { view.now < $0 + Self.lifetime } == true
        if isBelieved, vacancies == 0 { postNotice(view, &decision) }
        decision.actions += wake(
          vacancies: vacancies, hasClaims: record.grants.contains(where: \.isClaim), view)
        isServedElsewhere = try view.isHeldElsewhere()
      } else {
        blockedAt = view.now
      }
    }
    let mayWake = workloads.values.contains { canWake($0, now: view.now) }
    dueAt = view.now + (mayWake ? Self.interval : Self.quietInterval)
    decision.decideAgain(at: dueAt)
    // No Pod is missed while another cluster runs the application.
    decision.actions.append(.export(.workloadsMissingPods, isServedElsewhere ? [:] : series(view)))
    return decision
  }

  private mutating func findWorkloads(in view: KeyView) {
    let known = exchange(&workloads, with: [:])
    func add(_ reference: WorkloadReference, _ policy: PodAnnotations.Policy?, hasFailedPods: Bool)
    {
      var workload = known[reference] ?? WorkloadMissingPods()
      if known[reference] == nil {
        workload.since = view.now + (policy == .wait ? Self.delay.wait : Self.delay.deny)
        dueAt = min(dueAt, workload.since)
      }
      workload.policy = policy
      workload.isReported = !hasFailedPods
      workloads[reference] = workload
    }
    for workload in view.workloads where workload.isMissingPods(beside: view.pods) {
      add(workload.workload, workload.policy, hasFailedPods: workload.hasFailedPods)
    }
    for turn in turns where turn.entry.obstacle == nil && turn.pods.count < turn.demand {
      guard let job = turn.entry.job else { continue }
      add(WorkloadReference(.job, turn.entry.reference), .wait, hasFailedPods: job.hasFailedPods)
    }
  }

  private mutating func followRefusals(_ view: KeyView) throws(KeyView.Query) {
    guard workloads.values.contains(where: { $0.policy == .deny }) else {
      return refusedSince = nil
    }
    let hasJustPosted = view.now < noticeAt
    if !hasJustPosted, try view.wasRefused() != true { return refusedSince = nil }
    refusedSince = refusedSince ?? view.now
    blockedAt = view.now
  }

  private mutating func postNotice(_ view: KeyView, _ decision: inout Decision) {
    guard view.now >= noticeAt else { return }
    noticeAt = view.now + Notice.interval
    decision.actions.append(.post(Notice(.refused, key: view.key)))
  }

  private func canWake(_ workload: WorkloadMissingPods, now: Duration) -> Bool {
    workload.policy != nil && now < max(workload.since, blockedAt) + Self.lifetime
  }

  /// Each vacancy goes to one workload, and the first to the one that has waited longest.
  private mutating func wake(vacancies: Int, hasClaims: Bool, _ view: KeyView) -> [KeyAction] {
    var actions: [KeyAction] = []
    var left = vacancies
    let due = workloads.filter { view.now >= $1.since && canWake($1, now: view.now) }
    let waitQueue = due.sorted {
      $0.value.turnAt ?? $0.value.since < $1.value.turnAt ?? $1.value.since
    }
    // A Pod that may wait takes a vacancy too, even if a later admission step then refuses it.
    let mayGetClaim = vacancies > 0 || hasClaims
    let isContended = mayGetClaim && due.values.contains { $0.policy == .deny }
    for (reference, var workload) in waitQueue {
      let needsVacancy = workload.policy == .deny || isContended
      if needsVacancy, vacancies == 0 {
        // The only purpose of this wake is a refusal, which shows that the key is wanted.
        guard workload.policy == .deny, refusedSince == nil, view.now >= workload.probeAt else {
          continue
        }
        workload.probeAt = view.now + Self.probeBackoff.baseDelay(forRetry: workload.probeCount)
        workload.probeCount += 1
      } else {
        if view.now < workload.wakeAt { continue }
        if needsVacancy, left == 0 { continue }
        if needsVacancy { left -= 1 }
        workload.turnAt = view.now
        // The time between two wakes grows with the time that the workload has waited.
        workload.wakeAt =
          view.now + min(max((view.now - workload.since) / 10, .seconds(2)), .seconds(8))
      }
      workloads[reference] = workload
      actions.append(.wake(reference))
    }
    return actions
  }

  private func series(_ view: KeyView) -> [KeyGauges.Series: Int] {
    var counts: [KeyGauges.Series: Int] = [:]
    for workload in workloads.values
    where workload.isReported && view.now >= workload.since + Self.reportDelay {
      let isRefused = refusedSince != nil && workload.policy == .deny
      let outcome = isRefused ? AdmissionOutcome.nothingFree(of: view.resource).rawValue : "other"
      counts[.init(view.key, outcome: outcome), default: 0] += 1
    }
    return counts
  }
}
