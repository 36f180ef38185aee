import Coordination
import Core
import JSON
import Kubernetes
import PodContract
import TestSupport

@testable import HookStatus
@testable import HookWebhook

/// Applies the queue's rules to a ``ModelCluster``, as `KeyReconciler` does to a real one.
struct ModelLeader {
  var dueAt: Duration? = .zero
  private var queue = QueueRule()
  private var report = QueueReportRule()

  mutating func reconcile(_ view: KeyView, in cluster: ModelCluster) async throws {
    var view = view
    view.unixMilliseconds = cluster.time.unixMilliseconds
    let first = try await Self.apply(&queue, &view, cluster)
    view.queueDelays = queue.tracker.delays
    view.isWebhookUnreachable = queue.reachability.isOutage
    dueAt = [first, try await Self.apply(&report, &view, cluster)].compactMap(\.self).min()
  }

  private static func apply(
    _ rule: inout some KeyRule, _ view: inout KeyView, _ cluster: ModelCluster
  ) async throws -> Duration? {
    var decision: Decision?
    while decision == nil {
      var attempt = rule
      do {
        decision = try attempt.decide(view)
        rule = attempt
      } catch .warning(let object, _) {
        view.answers.warnings.updateValue(cluster.warning(about: object.name), forKey: object)
      } catch .reachability(let job, let version) {
        view.answers.reachability[job] = cluster.reachability(with: job.name, version: version)
      } catch .record(let allowsCached) {
        view.answers.records[allowsCached] = try await cluster.store.read(
          view.key, allowsCached: allowsCached, time: cluster.time)
      } catch {
        preconditionFailure("the model cannot answer \(error)")
      }
    }
    for action in decision?.actions ?? [] {
      if action.server != nil { try await cluster.interleave() }
      do {
        try await perform(action, cluster)
        rule.didPerform(action, now: view.now)
      } catch let error as KubernetesError {
        guard error.isRefusal else { continue }
        decision?.decideAgain(at: rule.wasRefused(action, because: error.message, view))
      }
    }
    return decision?.dueAt
  }

  private static func perform(_ action: KeyAction, _ cluster: ModelCluster) async throws {
    let (key, store) = (ModelCluster.key, cluster.store)
    switch action {
    case .join(var waiter, let holder):
      if cluster.ignoresArrivals { waiter.arrival = nil }
      try await store.joinWaitQueue(key, waiter, as: holder, deadline: .zero)
    case .leave(let waiter): try await store.waitQueue.leaveWaitQueue(key, waiter, deadline: .zero)
    case .setLength(let length): try await store.setLength(length, of: key, deadline: .zero)
    case .setState(let entry, let state):
      try cluster.merge(entry.patch(to: state, of: cluster.identity), into: entry.reference.name)
    case .clearStartTime(let job):
      try cluster.merge(
        ["metadata": ["resourceVersion": .string(job.version)], "status": ["startTime": .null]],
        into: job.reference.name)
    case .setCondition(let pod, let condition):
      let label = condition.map { JSONValue.string($0.rawValue) } ?? .null
      try cluster.merge(
        ["metadata": ["labels": [cluster.identity.conditionLabel: label]]], into: pod.name)
    case .post(let notice):
      cluster.pods.first { $0.name == notice.podUID }?.barredUntil =
        cluster.now + Notice.lifetime.inSeconds
    case .wake(let controller): cluster.jobs.first { $0.name == controller.name }?.retryAt = 0
    case .publish(let event): cluster.events.append(event)
    case .export(let name, let values): cluster.gauges[name.rawValue] = values.values.first
    default: preconditionFailure("the model cannot perform \(action)")
    }
  }
}
