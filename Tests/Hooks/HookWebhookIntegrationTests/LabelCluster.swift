import Core
import JSON
import LocalServers
import NIOHTTP1
import NIOPosix
import ServiceKit
import TestSupport

@testable import HookWebhook
@testable import Kubernetes
@testable import StoreAccess

/// A real API server.
struct LabelCluster {
  let client: KubernetesClient
  private static let podsPath = "/api/v1/namespaces/default/pods"

  /// Runs `body` with a new control plane.
  static func with(_ body: (LabelCluster) async throws -> Void) async throws {
    try await withLocalProcesses { processes in
      let server = try await processes.startKubernetesServer()
      let cluster = LabelCluster(
        client: KubernetesClient(
          try KubernetesConfiguration(
            kubeconfigs: [server.kubeconfig], readFile: ClusterAccess.readFile),
          eventLoopGroup: MultiThreadedEventLoopGroup.singleton,
          readFile: ClusterAccess.readFile))
      try await body(cluster)
    }
  }

  func create(_ name: String) async throws -> ObjectReference {
    var pod: JSONValue = ["apiVersion": "v1", "kind": "Pod"]
    pod["metadata"] = ["name": .string(name)]
    pod["spec"] = ["containers": [["name": "app", "image": "app:1"]]]
    let response = try await client.perform(
      .init(
        method: .POST, target: Self.podsPath, body: pod.encoded, contentType: "application/json"))
    return try KubernetesPod(JSONDocument(parsing: response).root).reference
  }

  func label(_ name: String, of pod: ObjectReference) async throws -> String? {
    let response = try await client.perform(.init(target: "\(Self.podsPath)/\(pod.name)"))
    return try JSONValue(parsing: response)["metadata"]?["labels"]?[name]?.string
  }
}
