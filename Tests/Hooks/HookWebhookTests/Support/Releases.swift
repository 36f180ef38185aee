import Coordination
import Core
import JSON
import Kubernetes
import PodContract

@testable import HookController
@testable import HookFacts

extension ManagedPod {
  /// A Pod of the ReplicaSet `web-REVISION` with the guarded containers `app` and `exporter`.
  ///
  /// - Parameters:
  ///   - crashed: The container whose last run has crashed.
  ///   - crashedAt: In Unix seconds.
  static func withExporter(
    _ revision: Int, _ name: String, crashed: String? = nil, crashedAt: Int? = nil,
    isDown: Bool = false, isReady: Bool = false, condition: PodCondition? = nil,
    edit: (inout JSONValue) -> Void = { _ in }
  ) throws -> ManagedPod {
    try ofRevision(revision, name, isReady: isReady, condition: condition) { pod in
      let command: JSONValue = [.string(WatchedPods.identity.supervisorPath)]
      let names = ["app", "exporter"]
      var end: JSONValue = ["exitCode": 1]
      end["finishedAt"] = crashedAt.map { .string(RFC3339Timestamp.text(seconds: $0)) }
      pod["spec"]?["containers"] = .array(names.map { ["name": .string($0), "command": command] })
      pod["status"]?["containerStatuses"] = .array(
        names.map { name in
          let report: WatchedPods.Report = name == crashed && isDown ? .crashing : .running
          var status = report.status(name)
          if name == crashed { status["lastState"] = ["terminated": end] }
          return status
        })
      edit(&pod)
    }
  }

  /// A Pod of the ReplicaSet `web-REVISION` with `standby: ready`.
  static func standby(
    _ revision: Int, _ name: String, holds: Bool = false, isOnTrial: Bool = false
  ) throws -> ManagedPod {
    let identity = WatchedPods.identity
    return try ofRevision(revision, name, isReady: holds || !isOnTrial) { pod in
      pod["metadata"]?["annotations"]?[identity.standbyAnnotation] = "ready"
      pod["metadata"]?["annotations"]?[identity.onTrialAnnotation] = isOnTrial ? "true" : nil
      pod["metadata"]?["labels"]?[identity.holderLabel] = holds ? "true" : nil
    }
  }
}

extension RuleRunner where Rule == RolloutRule {
  /// Describes the Deployment `web`, which has one replica.
  mutating func deploy(_ revisions: Deployments.Revision..., current: Int? = nil) throws {
    view.workloads = try Deployments.rollout(replicas: 1, pods: 2, revisions, current: current)
  }

  /// Like ``run(until:)``, without notices, and without the Events of a rollout that only waits.
  mutating func steps(until seconds: Double) -> [String] {
    run(until: seconds).filter { !$0.hasSuffix("RolloutBlocked") && !$0.hasSuffix("post failed") }
  }

  /// The sentences of the Deployment's problem.
  var problem: String {
    rule.holds.reasons.values.map {
      Wording(key: Self.key, namespace: "demo").describe(.rollout($0))
    }.joined()
  }
}
