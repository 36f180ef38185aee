import Coordination
import Core
import JSON
import Kubernetes
import PodContract
import TestSupport

@testable import HookStatus
@testable import HookController
@testable import HookFacts

/// Applies the queue's rules to a ``ModelCluster``, as `KeyReconciler` does to a real one.
struct ModelLeader {
  /// Keeps the first error of the model, which no planner expects.
  private struct Pass: RuleApplier {
    var view: KeyView
    let hook: ModelHook
    let cluster: ModelCluster
    var plan = KeyPlan()
    var next = Decision()
    var failure: (any Error)?

    mutating func apply(_ rule: inout some KeyRule) async {
      guard failure == nil else { return }
      do {
        let dueAt = try await ModelLeader.apply(&rule, &self)
        next.decideAgain(at: dueAt)
      } catch {
        failure = error
      }
    }
  }

  var dueAt: Duration? = .zero
  private var queue = QueuePlanner()
  private var recovery = RecoveryPlanner()
  private var report = QueueReportRule()

  /// Whether admission refuses a Job's Pods.
  static func refusesPods(of job: ModelJob, _ hook: ModelHook) -> Bool {
    hook.state.queue.isRequeued(job.name)
  }

  mutating func reconcile(_ view: KeyView, of hook: ModelHook, in cluster: ModelCluster)
    async throws
  {
    var view = view
    hook.hasAnswers = false
    hook.state.removeExpired(now: view.now)
    view.workloads = try cluster.workloads()
    view.hasAllWorkloads = true
    view.unguardedHolders = cluster.unguardedHolders
    var pass = Pass(view: view, hook: hook, cluster: cluster)
    var findings = KeyFindings()
    await queue.plan(with: &pass, adding: &findings)
    await recovery.labelPods(with: &pass)
    report.findings = findings
    await pass.apply(&report)
    if let failure = pass.failure { throw failure }
    dueAt = hook.hasAnswers ? view.now : pass.next.dueAt
  }

  private static func apply(_ rule: inout some KeyRule, _ pass: inout Pass) async throws
    -> Duration?
  {
    let (hook, cluster) = (pass.hook, pass.cluster)
    var view = pass.view
    defer { pass.view = view }
    var decision: Decision?
    while decision == nil {
      var attempt = rule
      do {
        decision = try attempt.decide(view)
        rule = attempt
      } catch {
        switch error {
        case .wasRefused: view.reads.wasRefused = cluster.isPodRefused
        case .isPosted(let notice): view.reads.notices[notice] = false
        case .record(let allowsCached):
          view.reads.records[allowsCached] = try await hook.read(cluster.time)
        }
      }
    }
    for action in pass.plan.permitted(decision?.actions ?? [], view) {
      if action.server != nil { try await cluster.interleave() }
      do {
        try await perform(action, hook, cluster)
        pass.plan.didPerform(action)
        rule.didPerform(action, now: view.now)
      } catch let error as KubernetesError {
        guard error.isRefusal else { continue }
        decision?.decideAgain(at: rule.wasRefused(action, because: error.message, view))
      }
    }
    return decision?.dueAt
  }

  private static func perform(_ action: KeyAction, _ hook: ModelHook, _ cluster: ModelCluster)
    async throws
  {
    let (key, store, identity) = (ModelCluster.key, hook.store, hook.identity)
    func setCondition(_ label: JSONValue, of pod: ObjectReference) throws {
      try cluster.merge(
        ["metadata": ["labels": [identity.conditionLabel: label]]], into: pod.name, by: hook)
    }
    switch action {
    case .join(var waiter, let holder):
      if cluster.ignoresArrivals, identity.isLock { waiter.arrival = nil }
      try await store.joinWaitQueue(key, waiter, as: holder, deadline: .zero)
    case .leave(let waiter): try await store.leaveWaitQueue(key, waiter, deadline: .zero)
    case .setLength(let length): try await store.setLength(length, of: key, deadline: .zero)
    case .setState(let entry, let state, let times):
      try cluster.merge(
        entry.patch(to: state, times, of: identity), into: entry.reference.name, by: hook)
    case .dequeue(let job):
      let patch: JSONValue = ["metadata": ["labels": [identity.queueLabel: .null]]]
      try cluster.merge(patch, into: job.reference.name, by: hook)
    case .clearStartTime(let job):
      try cluster.merge(
        ["metadata": ["resourceVersion": .string(job.version)], "status": ["startTime": .null]],
        into: job.reference.name, by: hook)
    case .direct(let pod, .run): try setCondition(.null, of: pod)
    case .direct(let pod, .yield(let reason)):
      try setCondition(.string(reason.condition.rawValue), of: pod)
    case .post(let notice):
      cluster.pods.first { $0.name == notice.subject }?[hook].barredUntil =
        cluster.now + Notice.lifetime.inSeconds
    case .lookUp(let lookup):
      guard case .warning(let object, _, let since) = lookup, !cluster.isEventListHanging else {
        return
      }
      let message = cluster.warning(about: object.name, since: since)
      hook.state.finish(lookup, for: key, with: message.map(Lookup.Answer.message) ?? .no)
      hook.hasAnswers = true
    case .publish(let event): cluster.events.append(event)
    case .reportStart(let entry, let failure):
      let wording = Wording(key: key, namespace: entry.reference.namespace)
      cluster.events.append(wording.event(about: entry, failure))
    case .export(let name, let values): hook.gauges[name.rawValue] = values.values.first
    // The model's kubelets miss no label.
    case .remind: break
    default: preconditionFailure("the model cannot perform \(action)")
    }
  }
}
