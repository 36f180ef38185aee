import Core
import JSON
import NIOHTTP1

/// One ConfigMap for each tenant namespace, all in a namespace that tenants cannot access.
///
/// The tenant's Namespace owns its ConfigMap, so Kubernetes deletes them together
/// (https://kubernetes.io/docs/concepts/architecture/garbage-collection/).
package struct TenantConfigMaps: Sendable {
  /// A tenant's ConfigMap as it was read.
  package struct Snapshot: Sendable {
    /// Empty if there is no ConfigMap, or if it belongs to an earlier namespace of the same name.
    package let data: [String: String]
    fileprivate let tenant: String
    fileprivate let tenantUID: String
    /// Nil if there is no ConfigMap.
    fileprivate let resourceVersion: String?
  }

  /// A ConfigMap holds up to 1 MiB, which the API server's escapes can make six times as long.
  private static let maximumResponseBytes = 8 << 20

  private let client: KubernetesClient
  private let namespace: String
  private let prefix: String

  /// - Parameters:
  ///   - namespace: Where the ConfigMaps are.
  ///   - prefix: A ConfigMap is named `PREFIX.TENANT`.
  package init(client: KubernetesClient, namespace: String, prefix: String) {
    self.client = client
    self.namespace = namespace
    self.prefix = prefix
  }

  /// Reads a tenant's Namespace and ConfigMap consistently.
  ///
  /// - Returns: Nil if the Namespace does not exist.
  /// - Throws: `KubernetesError` if a request fails, or both together take longer than `timeout`.
  package func read(_ tenant: String, timeout: Duration) async throws(KubernetesError) -> Snapshot?
  {
    let deadline = ContinuousClock.now + timeout
    let ownerPath = "/api/v1/namespaces/\(PercentEncoding.encode(tenant))"
    guard let owner = try await object(at: ownerPath, before: deadline) else { return nil }
    guard let uid = owner["metadata"]?["uid"]?.string else {
      throw KubernetesError(.malformed, "the response is not a Namespace")
    }
    let stored = try await object(at: path(of: tenant), before: deadline)
    let owners = stored?["metadata"]?["ownerReferences"]?.array ?? []
    var data: [String: String] = [:]
    if owners.contains(where: { $0["uid"]?.string == uid }) {
      for (key, value) in stored?["data"]?.object?.members ?? [] { data[key] = value.string }
    }
    return Snapshot(
      data: data, tenant: tenant, tenantUID: uid,
      resourceVersion: stored?["metadata"]?["resourceVersion"]?.string)
  }

  /// Creates or replaces the ConfigMap that was read as `snapshot`.
  ///
  /// - Throws: `.conflict` or `.notFound` if it has changed or was deleted since.
  package func replace(
    _ snapshot: Snapshot, with data: [String: String], timeout: Duration
  ) async throws(KubernetesError) {
    let owner: JSONValue = [
      "apiVersion": "v1", "kind": "Namespace", "name": .string(snapshot.tenant),
      "uid": .string(snapshot.tenantUID),
    ]
    var metadata: JSONValue = [
      "name": .string(name(of: snapshot.tenant)), "ownerReferences": .array([owner]),
    ]
    var method = HTTPMethod.POST
    var target = "/api/v1/namespaces/\(PercentEncoding.encode(namespace))/configmaps"
    if let version = snapshot.resourceVersion {
      metadata["resourceVersion"] = JSONValue.string(version)
      method = .PUT
      target = path(of: snapshot.tenant)
    }
    var values = JSONObject()
    for (key, text) in data { values.append(key, .string(text)) }
    let configMap: JSONValue = [
      "apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata, "data": .object(values),
    ]
    _ = try await client.perform(
      KubernetesClient.Request(
        method: method, target: target, body: configMap.encoded,
        maximumResponseBytes: Self.maximumResponseBytes, timeout: timeout))
  }

  private func name(of tenant: String) -> String { "\(prefix).\(tenant)" }

  private func path(of tenant: String) -> String {
    KubernetesClient.path("configmaps", name(of: tenant), in: namespace)
  }

  private func object(
    at target: String, before deadline: ContinuousClock.Instant
  ) async throws(KubernetesError) -> JSONValue? {
    let request = KubernetesClient.Request(
      target: target, maximumResponseBytes: Self.maximumResponseBytes,
      timeout: ContinuousClock.now.duration(to: deadline))
    guard let body = try await client.performIfFound(request) else { return nil }
    guard let value = try? JSONValue(parsing: body) else {
      throw KubernetesError(.malformed, "the response is not JSON")
    }
    return value
  }
}
