import JSON
import PodContract

/// Creates the cluster's missing Pods.
///
/// As in Kubernetes, each failure doubles its delay, up to 1,000 seconds. It tries at once whenever
/// its ReplicaSet or the number of its Pods changes.
// Confined to the scheduler's thread.
final class ReplicaSetController: @unchecked Sendable {
  private static let name = "app"

  private let cluster: Cluster
  private let template: JSONValue
  private var delay = Duration.zero
  private var retryAt = Duration.zero

  init(_ cluster: Cluster) {
    self.cluster = cluster
    template = Self.template(cluster.scenario)
    let metadata: JSONValue = [
      "name": .string(Self.name), "namespace": .string(cluster.scenario.key.namespace),
      "uid": "uid-app",
    ]
    cluster.api.replicaSets.put(
      ["metadata": metadata, "spec": ["template": template]], as: Self.name)
  }

  /// Runs until the task is cancelled.
  func run() async {
    let world = cluster.world
    var seen: JSONValue?
    repeat {
      guard cluster.api.host.isResponsive else { continue }
      let current = publish()
      let hasChanged = exchange(&seen, with: current) != current
      guard hasChanged || world.now >= retryAt || !cluster.scenario.backsOff else { continue }
      let hasSucceeded = await createMissingPods()
      delay = hasSucceeded ? .zero : min(max(delay * 2, .seconds(1)), .seconds(1000))
      retryAt = world.now + delay
      _ = publish()
    } while (try? await world.scheduler.sleep(for: .random(seconds: 0.3...1.5))) != nil
  }

  /// Updates the ReplicaSet's numbers, and returns it.
  private func publish() -> JSONValue? {
    cluster.api.replicaSets.update(Self.name) {
      $0[path: "spec", "replicas"] = .number(String(cluster.replicas))
      $0[path: "status", "replicas"] = .number(String(cluster.activePods.count))
    }
    return cluster.api.replicaSets[Self.name]?.object
  }

  private func createMissingPods() async -> Bool {
    await withTaskGroup { group in
      for _ in 0..<max(cluster.replicas - cluster.activePods.count, 0) {
        group.addTask { await self.cluster.createPod(from: self.template) }
      }
      return await group.reduce(true) { $0 && $1 }
    }
  }

  static func template(_ scenario: Scenario) -> JSONValue {
    let identity = scenario.identity
    var annotations: JSONValue = [
      identity.guardAnnotation: "true", identity.keyAnnotation: .string(scenario.key.key),
      identity.policyAnnotation: .string(scenario.policy),
      identity.expirationAnnotation: .string(String(scenario.expiration.components.seconds)),
    ]
    if scenario.kind.hook == .semaphore {
      annotations[identity.lengthAnnotation] = .string(String(scenario.limit))
    }
    let owner: JSONValue = [
      "apiVersion": "apps/v1", "kind": "ReplicaSet", "name": .string(name), "uid": "uid-app",
      "controller": true,
    ]
    let hasData = scenario.scratch != .none
    let mounts: JSONValue = hasData ? [["name": "data", "mountPath": "/data"]] : []
    let emptyDir: JSONValue = scenario.scratch == .memory ? ["medium": "Memory"] : [:]
    return [
      "metadata": [
        "namespace": .string(scenario.key.namespace), "annotations": annotations,
        "ownerReferences": [owner],
      ],
      "spec": [
        "terminationGracePeriodSeconds": .number(String(scenario.gracePeriodSeconds)),
        "containers": [
          ["name": "app", "image": "app", "command": ["app"], "volumeMounts": mounts]
        ],
        "volumes": hasData ? [["name": "data", "emptyDir": emptyDir]] : [],
      ],
    ]
  }
}
