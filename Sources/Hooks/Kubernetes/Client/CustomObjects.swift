import Core
package import JSON
import NIOHTTP1

/// The objects of a custom resource that one program manages. They have a `status`, and no subresource for it.
package struct CustomObjects: Sendable {
  private static let label = "app.kubernetes.io/managed-by"

  private let kind: String
  private let apiVersion: String
  private let manager: String

  /// - Parameter manager: The value of the label `app.kubernetes.io/managed-by`.
  package init(kind: String, apiVersion: String, manager: String) {
    self.kind = kind
    self.apiVersion = apiVersion
    self.manager = manager
  }

  /// Selects them in all namespaces.
  package var all: ObjectSelector {
    ObjectSelector(
      path: "/apis/\(apiVersion)/\(kind.lowercased())s", label: "\(Self.label)=\(manager)")
  }

  /// Sets the status of an object with a server-side apply, or deletes the object if `status` is nil.
  ///
  /// The definition must declare the status as atomic, so that no field of another writer stays.
  ///
  /// - Throws: `KubernetesError` if the request is refused or takes more than 5 seconds.
  package func setStatus(
    _ status: JSONValue?, of name: String, in namespace: String, with client: KubernetesClient
  ) async throws(KubernetesError) {
    let path =
      "/apis/\(apiVersion)/namespaces/\(PercentEncoding.encode(namespace))/\(all.resource)/"
      + PercentEncoding.encode(name)
    guard let status else {
      try await client.change(.init(method: .DELETE, target: path, timeout: .seconds(5)))
      return
    }
    let object: JSONValue = [
      "apiVersion": .string(apiVersion), "kind": .string(kind), "status": status,
      "metadata": ["name": .string(name), "labels": [Self.label: .string(manager)]],
    ]
    _ = try await client.perform(
      .init(
        method: .PATCH, target: "\(path)?fieldManager=\(manager)&force=true", body: object.encoded,
        contentType: "application/apply-patch+yaml", timeout: .seconds(5)))
  }
}
