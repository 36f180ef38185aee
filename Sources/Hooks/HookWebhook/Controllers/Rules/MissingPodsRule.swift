import Coordination
import Core
import HookStatus
import Kubernetes
import PodContract
import PodInjection

/// Looks after the Pods that are wanted and do not exist. It wakes their workloads when they can be
/// admitted, tells the holders that the key is wanted, and exports their number.
///
/// A workload's controller doubles its delay after each refusal, up to 16 minutes. Only the leader knows the
/// workloads, and any replica can refuse a Pod. So that replica posts the notice `refused`, and the leader
/// renews it for as long as a workload is missing Pods.
struct MissingPodsRule: KeyRule {
  private struct WorkloadMissingPods {
    let hasWaitPolicy: Bool
    /// False for a Job that pauses by itself after a failure.
    let isReported: Bool
  }

  private struct Progress {
    /// When the workload had had its time to create the Pods by itself.
    let since: Duration
    /// When it is next woken if its Pods can be admitted, and when otherwise.
    var wakeAt = Duration.zero
    var probeAt = Duration.zero
    var probeCount = 0
  }

  /// How often the store is read.
  private static let interval = Duration.seconds(1)
  /// How long a Pod must be missing. One that may wait is refused only in an outage, and the Job controller
  /// needs two seconds to create and count a Pod.
  private static let delay = (deny: Duration.seconds(1), wait: Duration.seconds(4))
  private static let reportDelay = Duration.seconds(20)
  /// For how long wakes are repeated in vain. The longest backoff of a controller is 1,000 seconds.
  private static let lifetime = Duration.seconds(1200)
  private static let probeBackoff = Backoff(.seconds(10) ... .seconds(60))

  private var progress: [WorkloadReference: Progress] = [:]
  private var dueAt = Duration.zero
  private var noticeAt = Duration.zero
  /// When the store was last seen to keep Pods out, because it was full or unavailable.
  private var blockedAt = Duration.zero

  mutating func decide(_ view: KeyView) throws(KeyView.Query) -> Decision {
    var decision = Decision()
    if view.now < view.refusedUntil ?? .zero {
      postNotice(view, &decision)
      decision.decideAgain(at: noticeAt)
    }
    let workloads = Self.workloads(in: view)
    let known = exchange(&progress, with: [:])
    for (reference, workload) in workloads {
      let delay = workload.hasWaitPolicy ? Self.delay.wait : Self.delay.deny
      progress[reference] = known[reference] ?? Progress(since: view.now + delay)
    }
    guard let since = progress.values.map(\.since).min() else {
      decision.actions.append(.export(.workloadsMissingPods, [:]))
      return decision
    }
    guard decision.hasReached(max(dueAt, since), now: view.now) else { return decision }
    dueAt = view.now + Self.interval
    decision.decideAgain(at: dueAt)
    // No Pod with an invalid key is ever admitted.
    let record = view.key.key.isEmpty ? nil : try view.record(allowsCached: true)
    var isRefused = false
    if let record {
      let vacancies = record.vacancies(now: view.unixMilliseconds / 1000)
      let canBeRefused = workloads.values.contains { !$0.hasWaitPolicy }
      if canBeRefused { isRefused = view.now < noticeAt ? true : try view.wasRefused() == true }
      if isRefused, vacancies == 0 {
        blockedAt = view.now
        postNotice(view, &decision)
      }
      decision.actions += wake(workloads, vacancies: vacancies, isRefused: isRefused, view)
    } else {
      blockedAt = view.now
    }
    // No Pod is missed while another cluster runs the application.
    let isReported = record == nil ? true : try !view.isHeldElsewhere()
    decision.actions.append(export(isReported ? workloads : [:], isRefused: isRefused, view))
    return decision
  }

  private static func workloads(in view: KeyView) -> [WorkloadReference: WorkloadMissingPods] {
    var missing: [WorkloadReference: WorkloadMissingPods] = [:]
    for workload in view.workloads
    where workload.kind != .deployment && workload.podCount < workload.replicas {
      missing[workload.workload] = WorkloadMissingPods(
        hasWaitPolicy: workload.hasWaitPolicy, isReported: !workload.hasFailedPods)
    }
    for turn in view.turns where turn.entry.obstacle == nil && turn.pods.count < turn.demand {
      guard let job = turn.entry.job else { continue }
      missing[WorkloadReference(.job, turn.entry.reference)] = WorkloadMissingPods(
        hasWaitPolicy: true, isReported: !job.hasFailedPods)
    }
    return missing
  }

  private mutating func postNotice(_ view: KeyView, _ decision: inout Decision) {
    guard view.now >= noticeAt else { return }
    noticeAt = view.now + Notice.interval
    decision.actions.append(.post(Notice(.refused, key: view.key)))
  }

  /// Each vacancy goes to one workload, and the first to the one that has waited longest.
  private mutating func wake(
    _ workloads: [WorkloadReference: WorkloadMissingPods], vacancies: Int, isRefused: Bool,
    _ view: KeyView
  ) -> [KeyAction] {
    var actions: [KeyAction] = []
    var left = vacancies
    for (reference, var next) in progress.sorted(by: { $0.value.since < $1.value.since }) {
      guard view.now >= next.since, view.now < max(next.since, blockedAt) + Self.lifetime else {
        continue
      }
      let hasWaitPolicy = workloads[reference]?.hasWaitPolicy == true
      if hasWaitPolicy || vacancies > 0 {
        guard view.now >= next.wakeAt, hasWaitPolicy || left > 0 else { continue }
        if !hasWaitPolicy { left -= 1 }
        // The time between two wakes grows with the time that the workload has waited.
        next.wakeAt = view.now + min(max((view.now - next.since) / 10, .seconds(2)), .seconds(8))
      } else {
        // The only purpose of this wake is a refusal, which shows that the key is wanted.
        guard !isRefused, view.now >= next.probeAt else { continue }
        next.probeAt = view.now + Self.probeBackoff.baseDelay(forRetry: next.probeCount)
        next.probeCount += 1
      }
      progress[reference] = next
      actions.append(.wake(reference))
    }
    return actions
  }

  private func export(
    _ workloads: [WorkloadReference: WorkloadMissingPods], isRefused: Bool, _ view: KeyView
  ) -> KeyAction {
    let refusal = AdmissionOutcome.nothingFree(of: view.resource)
    var counts: [KeyGauges.Series: Int] = [:]
    for (reference, workload) in workloads where workload.isReported {
      guard let since = progress[reference]?.since, view.now >= since + Self.reportDelay else {
        continue
      }
      let outcome = isRefused && !workload.hasWaitPolicy ? refusal.rawValue : "other"
      counts[.init(view.key, outcome: outcome), default: 0] += 1
    }
    return .export(.workloadsMissingPods, counts)
  }
}
