import HookFacts
import Kubernetes

/// Finds out why a release has failed, and repeats the Event about that.
struct FailureReport: Sendable {
  private typealias FailedRevision = RolloutProblem.FailedRevision

  /// What is kept from the failure of a fallback until that is available after all.
  private struct DoubleFailure {
    let replicaSet: WorkloadReference
    var fallback: FailedRevision
    var questions: Set<Lookup>
    var shared: [String]?
    /// When to stop waiting for the answers.
    let deadline: Duration
  }

  private static let lookupTimeout = Duration.seconds(12)

  private(set) var problem: RolloutProblem?
  private var cause = RolloutProblem.Failure.cannotStart(warning: nil)
  private var double: DoubleFailure?
  private var reportAt = Duration.zero

  mutating func update(
    _ roles: RevisionRoles, of rollout: Rollout, haveBothFailed: Bool, _ view: KeyView,
    _ decision: inout Decision
  ) {
    guard let deployment = rollout.deployment, let last = roles.fallbacks.last else {
      problem = nil
      return
    }
    // With hot standbys, an earlier revision's Pod can be first in the wait queue.
    let holding = Set(roles.oldPods.filter { $0.stage == .started }.map(\.controller))
    let fallback = roles.fallbacks.last { holding.contains($0.workload) } ?? last
    cause = Self.cause(among: roles.newPods) ?? Self.remembered(cause, view)
    let newest = FailedRevision(number: roles.newest.revision ?? 0, cause: cause)
    if roles.isFallbackAvailable || roles.isNewestSuperseded {
      if double.take() != nil { reportAt = .zero }
    } else if haveBothFailed, double == nil {
      double = Self.ask(about: fallback, roles, view, &decision)
      reportAt = .zero
    }
    receive(view.answers)
    if let known = double {
      double?.fallback.cause =
        Self.cause(among: rollout.pods(of: known.replicaSet))
        ?? Self.remembered(known.fallback.cause, view)
    }
    let next: RolloutProblem =
      if let double {
        .bothFail(newest, fallback: double.fallback, shared: double.shared)
      } else {
        .revisionFailed(
          newest, deployment: deployment.reference.name, fallback: fallback.revision ?? 0)
      }
    problem = next
    if let double, !double.questions.isEmpty, !decision.hasReached(double.deadline, now: view.now) {
      return
    }
    guard decision.hasReached(reportAt, now: view.now) else { return }
    reportAt = view.now + PodReport.repeatInterval
    decision.decideAgain(at: reportAt)
    decision.actions.append(.reportRollout(deployment, next))
  }

  private static func ask(
    about fallback: GuardedWorkload, _ roles: RevisionRoles, _ view: KeyView,
    _ decision: inout Decision
  ) -> DoubleFailure {
    var questions = [Lookup.sharedSettings(roles.newest.workload, fallback.workload)]
    let pods = roles.oldPods.filter { $0.controller == fallback.workload }
    if cause(among: pods) == nil {
      questions.append(
        pods.first.map(Lookup.warning) ?? .warning(fallback.reference, .creation))
    }
    decision.actions += questions.map(KeyAction.lookUp)
    return DoubleFailure(
      replicaSet: fallback.workload,
      fallback: FailedRevision(number: fallback.revision ?? 0, cause: .cannotStart(warning: nil)),
      questions: Set(questions), deadline: view.now + lookupTimeout)
  }

  private mutating func receive(_ answers: [Lookup: Lookup.Answer]) {
    for (lookup, answer) in answers {
      guard double?.questions.remove(lookup) != nil else { continue }
      if case .names(let names) = answer { double?.shared = names }
      if let warning = answer.message { double?.fallback.cause = .cannotStart(warning: warning) }
    }
  }

  /// Returns an earlier cause, without the name of a Pod that has since taken its logs along.
  private static func remembered(_ cause: RolloutProblem.Failure, _ view: KeyView)
    -> RolloutProblem.Failure
  {
    guard case .crash(let name?, let container) = cause,
      !view.pods.contains(where: { $0.reference.name == name })
    else { return cause }
    return .crash(pod: nil, container: container)
  }

  private static func cause(among pods: [ManagedPod]) -> RolloutProblem.Failure? {
    for pod in pods {
      if let crash = pod.runs.crash {
        return .crash(pod: pod.reference.name, container: crash.container)
      }
    }
    return pods.contains(where: \.lacksApplication) ? .lacksOtherKey : nil
  }
}
