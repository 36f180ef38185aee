import JSON
import Kubernetes
import PodContract
import PodInjection

@testable import HookFacts

/// The Deployment `web` with the key `k`, and other workloads, as the leader's cache has them.
enum Deployments {
  /// The ReplicaSet `web-NUMBER`.
  struct Revision {
    let number: Int
    let replicas: Int
    var available = 0
    /// Its label. By default, the first revision and those with an available Pod have their own number.
    var availableAs: Int??
    /// The number in its name, if an undo has given it a new one.
    var restores: Int?
  }

  /// Returns the Deployment and its ReplicaSets.
  ///
  /// - Parameter current: The Deployment's revision; by default the last one.
  static func rollout(
    replicas: Int, pods: Int, _ revisions: [Revision] = [], current: Int? = nil,
    isPaused: Bool = false, hasStandbys: Bool = false, name: String = "web",
    edit: (inout JSONValue) -> Void = { _ in }
  ) throws -> [GuardedWorkload] {
    func number(_ revision: Int) -> JSONValue {
      ["deployment.kubernetes.io/revision": .string(String(revision))]
    }
    let deployment = try workload(.deployment, name, replicas: replicas, pods: pods) {
      $0["metadata"]?["annotations"] = number(current ?? revisions.last?.number ?? 0)
      $0["spec"]?["strategy"] = ["type": "RollingUpdate"]
      $0["spec"]?["paused"] = .bool(isPaused)
      edit(&$0)
    }
    let replicaSets = try revisions.map { revision in
      try workload(
        .replicaSet, "\(name)-\(revision.restores ?? revision.number)", replicas: revision.replicas
      ) {
        $0["metadata"]?["annotations"] = number(revision.number)
        $0["metadata"]?["annotations"]?["deployment.kubernetes.io/revision-history"] =
          revision.restores.map { .string(String($0)) }
        let isProven = revision.number == 1 || revision.available > 0
        if let label = revision.availableAs ?? (isProven ? revision.number : nil) {
          $0["metadata"]?["labels"] = [HookIdentity.availableRevisionLabel: .string(String(label))]
        }
        $0["spec"]?["template"]?["metadata"]?["annotations"]?[
          WatchedPods.identity.standbyAnnotation] =
          hasStandbys ? "ready" : nil
        if hasStandbys {
          $0["spec"]?["template"]?["metadata"]?["annotations"]?[
            WatchedPods.identity.policyAnnotation] = "wait"
        }
        $0["metadata"]?["ownerReferences"] = [
          ["kind": "Deployment", "name": .string(name), "controller": true]
        ]
        $0["status"]?["availableReplicas"] = .number(String(revision.available))
      }
    }
    return ([deployment] + replicaSets).compactMap(\.self)
  }

  /// Returns nil if the cache would not keep the workload.
  static func workload(
    _ kind: BuiltInKind, _ name: String, replicas: Int = 1, pods: Int = 0, policy: String = "deny",
    edit: (inout JSONValue) -> Void = { _ in }
  ) throws -> GuardedWorkload? {
    let identity = WatchedPods.identity
    let annotations: JSONValue = [
      identity.guardAnnotation: "true", identity.keyAnnotation: "k",
      identity.policyAnnotation: .string(policy), identity.expirationAnnotation: "60",
    ]
    var object: JSONValue = [
      "metadata": ["namespace": "demo", "name": .string(name), "uid": .string(name)],
      "spec": [
        "replicas": .number(String(replicas)),
        "template": ["metadata": ["annotations": annotations]],
      ],
      "status": ["replicas": .number(String(pods))],
    ]
    edit(&object)
    return try GuardedWorkload(
      JSONDocument(parsing: object.encoded).root, kind: kind, of: identity,
      by: PodAnnotations.Rules(expiration: LockTerms.expirationRange))
  }
}
