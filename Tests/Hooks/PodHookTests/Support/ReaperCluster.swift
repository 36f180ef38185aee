import Coordination
import Core
import JSON
import LocalServers
import NIOHTTP1
import NIOPosix
import ServiceKit
import TestSupport

@testable import Kubernetes
@testable import PodHook

/// A real API server and a lock store. The test acts as the users and kubelets.
struct ReaperCluster {
  let client: KubernetesClient
  let locks = MemoryLockStore()
  private let time = SystemTime()
  private static let podsPath = "/api/v1/namespaces/default/pods"

  /// Runs `body` with a new control plane.
  static func with(_ body: (ReaperCluster) async throws -> Void) async throws {
    try await withLocalProcesses { processes in
      let server = try await processes.startKubernetesServer()
      let cluster = ReaperCluster(
        client: KubernetesClient(
          try KubernetesConfiguration(
            kubeconfig: server.kubeconfig, readFile: ClusterConfiguration.readFile),
          eventLoopGroup: MultiThreadedEventLoopGroup.singleton,
          readFile: ClusterConfiguration.readFile))
      try await body(cluster)
    }
  }

  /// Deletes Pods that run without their lock.
  var deleter: UsurpedPodDeleter {
    UsurpedPodDeleter(client: client, identity: WatchedPods.identity, locks: locks, time: time)
  }

  // MARK: Users

  /// Acquires the lock named after the Pod, then creates the Pod.
  func create(_ name: String, node: String) async throws -> PodReference {
    let result = try await locks.acquire(
      key(name), as: Holder(pod: name, since: 0), ttl: .seconds(3600), deadline: deadline)
    guard case .granted(let lease) = result else { throw NotGranted() }
    let identity = WatchedPods.identity
    var pod: JSONValue = ["apiVersion": "v1", "kind": "Pod"]
    pod["metadata"] = [
      "name": .string(name), "annotations": [identity.keyAnnotation: .string(name)],
      "labels": [
        identity.managedLabel: "true", identity.lockIDLabel: .string(lease.token.publicID),
      ],
    ]
    pod["spec"] = [
      "initContainers": [
        ["name": .string(identity.containerName), "image": "hook:1", "restartPolicy": "Always"]
      ],
      "containers": [["name": "app", "image": "app:1"]],
    ]
    pod["spec"]?["nodeName"] = .string(node)
    let response = try await send(.POST, Self.podsPath, pod)
    guard let uid = response["metadata"]?["uid"]?.string else { throw NotGranted() }
    // The sidecar takes over the claim.
    _ = try await locks.extend(
      key(name), .init(token: lease.token), as: Holder(pod: name, podUID: uid, since: 0),
      ttl: .seconds(3600), deadline: deadline)
    try await report(name, "Running", ["running": ["startedAt": "2026-11-21T09:00:00Z"]])
    return PodReference(namespace: "default", name: name, uid: uid)
  }

  /// Releases the lock as the Pod's sidecar would.
  func release(_ name: String) async throws {
    let record = try await locks.inspect(key(name), deadline: deadline).owner?.record
    guard let record else { throw NotGranted() }
    _ = try await locks.release(
      key(name), token: record.token, podUID: record.holder?.podUID, deadline: deadline)
  }

  /// Makes another Pod the holder of this Pod's lock.
  func usurp(_ name: String) async throws {
    try await release(name)
    _ = try await locks.acquire(
      key(name), as: Holder(pod: "other", podUID: "other", since: 0), ttl: .seconds(3600),
      deadline: deadline)
  }

  // MARK: Kubelets

  func report(_ name: String, _ phase: String, _ state: JSONValue) async throws {
    let container: JSONValue = ["name": "app", "containerID": "containerd://1", "state": state]
    _ = try await send(
      .PATCH, "\(Self.podsPath)/\(name)/status",
      ["status": ["phase": .string(phase), "containerStatuses": [container]]])
  }

  // MARK: Helpers

  private var deadline: Duration { time.now + .seconds(3600) }

  private func key(_ name: String) -> NamespacedKey {
    NamespacedKey(namespace: "default", key: name)
  }

  private func send(
    _ method: HTTPMethod, _ target: String, _ body: JSONValue?
  ) async throws -> JSONValue {
    let isPatch = method == .PATCH
    return try JSONValue(
      parsing: await client.perform(
        .init(
          method: method, target: target, body: body?.encoded,
          contentType: isPatch ? "application/merge-patch+json" : "application/json")))
  }

  private struct NotGranted: Error {}
}
