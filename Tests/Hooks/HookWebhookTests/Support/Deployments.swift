import JSON
import PodContract
import Testing

@testable import HookWebhook
@testable import Kubernetes

/// The Deployment `web` with the key `k`, as the API server shows it.
enum Deployments {
  /// The ReplicaSet `web-NUMBER`.
  struct Revision {
    let number: Int
    let replicas: Int
    var available = 0
    var key: String? = "k"
  }

  static func watched(replicas: Int, pods: Int) throws -> GuardedDeployment {
    var deployment = object("web", revision: 0, replicas: replicas)
    deployment["status"] = ["replicas": .number(String(pods))]
    return try #require(try GuardedDeployment(node(deployment), of: WatchedPods.identity))
  }

  /// - Parameter current: The Deployment's revision; by default the last one.
  static func rollout(
    replicas: Int, _ revisions: [Revision], current: Int? = nil, isPaused: Bool = false
  ) throws -> Rollout {
    var deployment = object(
      "web", revision: current ?? revisions.last?.number ?? 0, replicas: replicas)
    deployment["spec"]?["paused"] = .bool(isPaused)
    var rollout = Rollout(try node(deployment))
    for revision in revisions {
      var replicaSet = object(
        "web-\(revision.number)", revision: revision.number, replicas: revision.replicas)
      replicaSet["status"] = ["availableReplicas": .number(String(revision.available))]
      rollout.add(try node(replicaSet), key: revision.key)
    }
    return rollout
  }

  private static func object(_ name: String, revision: Int, replicas: Int) -> JSONValue {
    let annotations: JSONValue = ["deployment.kubernetes.io/revision": .string(String(revision))]
    let metadata: JSONValue = [
      "namespace": "demo", "name": .string(name), "uid": .string(name), "annotations": annotations,
    ]
    let spec: JSONValue = [
      "replicas": .number(String(replicas)), "strategy": ["type": "RollingUpdate"],
      "template": Pods.pod(),
    ]
    return ["metadata": metadata, "spec": spec]
  }

  private static func node(_ value: JSONValue) throws -> JSONNode {
    try JSONDocument(parsing: value.encoded).root
  }
}
