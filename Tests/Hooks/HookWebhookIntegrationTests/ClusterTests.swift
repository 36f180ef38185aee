import JSON
import Kubernetes
import LocalServers
import PodContract
import Testing

@testable import HookWebhook

@Suite("Controller: with an API server", .timeLimit(.minutes(5)))
struct ClusterTests {
  @Test("A label is set and removed only on the Pod with the given UID")
  func labels() async throws {
    try await LabelCluster.with { cluster in
      let client = cluster.client
      let label = HookIdentity.exactlyOne(variant: nil).holderLabel
      let pod = try await cluster.create("app")
      try await client.setLabel(label, to: "true", of: pod)
      let namesake = ObjectReference(namespace: pod.namespace, name: pod.name, uid: "earlier")
      await #expect(throws: KubernetesError.self) {
        try await client.setLabel(label, to: nil, of: namesake)
      }
      #expect(try await cluster.label(label, of: pod) == "true")
      try await client.setLabel(label, to: nil, of: pod)
      #expect(try await cluster.label(label, of: pod) == nil)
      try await client.setLabel(
        label, to: nil, of: ObjectReference(namespace: pod.namespace, name: "gone", uid: "gone"))
    }
  }
}
