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

  /// Replaces the status and the labels of an object, or deletes the object if `status` is nil.
  ///
  /// - Parameter exists: If false, this first tries to create the object.
  /// - Throws: `KubernetesError` if a request is refused or takes more than 5 seconds.
  package func setStatus(
    _ status: JSONValue?, of name: String, in namespace: String, exists: Bool,
    with client: KubernetesClient
  ) async throws(KubernetesError) {
    let collection =
      "/apis/\(apiVersion)/namespaces/\(PercentEncoding.encode(namespace))/\(all.resource)"
    let path = "\(collection)/\(PercentEncoding.encode(name))"
    guard let status else {
      try await client.change(.init(method: .DELETE, target: path, timeout: .seconds(5)))
      return
    }
    let labels: JSONValue = [Self.label: .string(manager)]
    if !exists {
      let object: JSONValue = [
        "apiVersion": .string(apiVersion), "kind": .string(kind),
        "metadata": ["name": .string(name), "labels": labels], "status": status,
      ]
      do throws(KubernetesError) {
        _ = try await client.perform(
          .init(method: .POST, target: collection, body: object.encoded, timeout: .seconds(5)))
        return
      } catch {
        guard error.kind == .conflict else { throw error }
      }
    }
    let patch: JSONValue = [
      ["op": "add", "path": "/metadata/labels", "value": labels],
      ["op": "add", "path": "/status", "value": status],
    ]
    try await client.change(
      .init(
        method: .PATCH, target: path, body: patch.encoded,
        contentType: "application/json-patch+json",
        timeout: .seconds(5)))
  }
}
