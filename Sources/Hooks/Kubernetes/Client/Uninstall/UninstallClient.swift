import Core
import JSON
import NIOHTTP1

/// The calls that precede and follow the removal of a hook. Reads are consistent.
package struct UninstallClient: Sendable {
  private let client: KubernetesClient
  /// The hook's namespace, percent-encoded.
  private let namespace: String

  /// - Parameter namespace: The hook's namespace.
  package init(_ client: KubernetesClient, namespace: String) {
    self.client = client
    self.namespace = PercentEncoding.encode(namespace)
  }

  /// Returns the display names of the matching workloads and Pods in all namespaces, Pods last.
  ///
  /// - Throws: `KubernetesError` if any kind cannot be listed. There is no partial result.
  package func workloads(
    where isIncluded: (Workload) -> Bool
  ) async throws(KubernetesError) -> [String] {
    var names: [String] = []
    for kind in BuiltInKind.allCases {
      _ = try await client.list(kind.all) { node throws(KubernetesError) in
        let workload = try Workload(kind: kind.rawValue, decoding: node)
        if isIncluded(workload) { names.append(workload.displayName) }
      }
    }
    return names
  }

  /// Returns the names of the Nodes that have ``DiskFences``.
  ///
  /// - Throws: `KubernetesError` if the Nodes cannot be listed.
  package func fencedNodes() async throws(KubernetesError) -> [String] {
    var names: [String] = []
    _ = try await client.list(ObjectSelector(path: "/api/v1/nodes", label: DiskFences.key)) {
      node throws(KubernetesError) in
      names.append(try KubernetesNode(decoding: node).name)
    }
    return names
  }

  /// Whether a Deployment in the hook's namespace matches the label selector.
  ///
  /// - Throws: `KubernetesError` if the Deployments cannot be listed.
  package func hasDeployment(label: String) async throws(KubernetesError) -> Bool {
    try await hasObject(at: "/apis/apps/v1/namespaces/\(namespace)/deployments", label: label)
  }

  /// Whether a Pod in the hook's namespace matches the label selector.
  ///
  /// - Throws: `KubernetesError` if the Pods cannot be listed.
  package func hasPod(label: String) async throws(KubernetesError) -> Bool {
    try await hasObject(at: "/api/v1/namespaces/\(namespace)/pods", label: label)
  }

  private func hasObject(at path: String, label: String) async throws(KubernetesError) -> Bool {
    var isFound = false
    _ = try await client.list(ObjectSelector(path: path, label: label)) { _ in isFound = true }
    return isFound
  }

  /// Removes one finalizer from a Lease in the hook's namespace, unless the Lease is gone.
  ///
  /// - Throws: `KubernetesError` if the patch fails for any other reason.
  package func removeFinalizer(
    _ finalizer: String, fromLease name: String
  ) async throws(KubernetesError) {
    let path = "/apis/coordination.k8s.io/v1/namespaces/\(namespace)/leases/"
    let patch: JSONValue = [
      "metadata": ["$deleteFromPrimitiveList/finalizers": [.string(finalizer)]]
    ]
    _ = try await client.performIfFound(
      .init(
        method: .PATCH, target: path + PercentEncoding.encode(name), body: patch.encoded,
        contentType: KubernetesClient.strategicPatch))
  }
}
